//! How answers survive an upgrade: the sockets stay open, who connects waits for a process of the next program.

use std::os::fd::BorrowedFd;

use vrrpd_control::Changed;

use super::Control;

impl Control {
    /// Ends the process and waits for that; who asks next finds another one.
    pub(in crate::daemon) async fn pause(&mut self) {
        let Some(child) = self.child.take() else { return };
        self.connections.forget();
        child.end().await;
    }

    /// The sockets, for the next program.
    pub(in crate::daemon) fn sockets(&mut self) -> Vec<BorrowedFd<'_>> {
        self.doors.hand_over().1
    }

    /// The last changes, for the next program.
    pub(in crate::daemon) fn changes(&self) -> impl Iterator<Item = Changed> {
        self.history.changes()
    }

    /// Those that the program before this one knew.
    pub(in crate::daemon) fn remember(&mut self, changes: &[Changed]) {
        self.history.add(changes);
    }
}

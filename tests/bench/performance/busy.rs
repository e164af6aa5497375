//! Loads the CPUs with busy loops.

use std::io;
use std::process::{Child, Command};

/// Busy loops that run until they are dropped.
pub(crate) struct Busy(Vec<Child>);

impl Busy {
    pub(crate) fn start(loops: usize) -> io::Result<Self> {
        let mut busy = Self(Vec::new());
        for _ in 0..loops {
            busy.0.push(Command::new("sh").args(["-c", "while :; do :; done"]).spawn()?);
        }
        Ok(busy)
    }

    /// Stops the loops. Fails if one has exited before, because the host was then less busy than the result claims.
    pub(crate) fn finish(mut self) -> io::Result<()> {
        for child in &mut self.0 {
            if let Some(status) = child.try_wait()? {
                return Err(io::Error::other(format!("a busy loop ended during the measurement: {status}")));
            }
        }
        Ok(())
    }
}

impl Drop for Busy {
    fn drop(&mut self) {
        for child in &mut self.0 {
            let _gone_already = child.kill();
            let _status = child.wait();
        }
    }
}

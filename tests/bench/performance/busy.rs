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
}

impl Drop for Busy {
    fn drop(&mut self) {
        for child in &mut self.0 {
            let _gone_already = child.kill();
            let _status = child.wait();
        }
    }
}

//! A counting semaphore.

use std::sync::{Condvar, Mutex};

/// A counting semaphore, which limits how many tests can be starting at the same time.
pub(crate) struct Semaphore {
    free: Mutex<usize>,
    freed: Condvar,
}

/// A semaphore permit, which is released on drop.
pub(crate) struct Permit<'t>(&'t Semaphore);

impl Semaphore {
    pub(crate) const fn new(free: usize) -> Self {
        Self { free: Mutex::new(free), freed: Condvar::new() }
    }

    /// Blocks until the semaphore has a free permit, and takes it.
    pub(crate) fn acquire(&self) -> Permit<'_> {
        let free = self.free.lock().unwrap();
        *self.freed.wait_while(free, |free| *free == 0).unwrap() -= 1;
        Permit(self)
    }
}

impl Drop for Permit<'_> {
    fn drop(&mut self) {
        *self.0.free.lock().unwrap() += 1;
        self.0.freed.notify_one();
    }
}

//! A counting semaphore.

use std::sync::{Condvar, Mutex};

/// Hands out a limited number of permits.
//=> Semaphore
pub(crate) struct Turns {
    free: Mutex<usize>,
    freed: Condvar,
}

/// A permit, which is returned on drop.
//=> Permit
pub(crate) struct Turn<'t>(&'t Turns);

impl Turns {
    //=> new
    pub(crate) const fn of(free: usize) -> Self {
        Self { free: Mutex::new(free), freed: Condvar::new() }
    }

    /// Waits for a free permit.
    //=> acquire
    pub(crate) fn take(&self) -> Turn<'_> {
        let free = self.free.lock().unwrap();
        *self.freed.wait_while(free, |free| *free == 0).unwrap() -= 1;
        Turn(self)
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        *self.0.free.lock().unwrap() += 1;
        self.0.freed.notify_one();
    }
}

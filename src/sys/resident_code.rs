//! Keeps the code of a process in memory. When memory is short, the kernel evicts code even without swap, and the
//! process then waits for the disk.

use std::ops::Range;
use std::{fs, io};

use nix::sys::mman::munlockall;

use crate::os::{Locking, ProgramHeader, loaded_objects, lock_memory};

/// The most code and constants that are loaded in advance from one file, in bytes. The packaged binary has 11.9 MiB, of
/// which a daemon uses nine tenths anyway. A debug build has 60 MiB or more, most of which never runs.
const MAX_PRELOAD: usize = 13 << 20;

/// Locks the binary and its libraries in memory. The locks outlast `CAP_IPC_LOCK`.
///
/// The heap and the stacks stay unlocked, so no later allocation counts against `RLIMIT_MEMLOCK`.
///
/// # Errors
/// The files exceed `RLIMIT_MEMLOCK`, and the process lacks `CAP_IPC_LOCK`. No memory is locked then.
pub fn lock() -> io::Result<()> {
    let result = loaded_objects().iter().try_for_each(|headers| lock_object(headers));
    if result.is_err() {
        // `is_prevented` recognizes the failure by the absence of any lock.
        munlockall()?;
    }
    result
}

/// Whether `RLIMIT_MEMLOCK` has made [`lock`] fail in the process `pid`.
pub fn is_prevented(pid: i32) -> bool {
    let first_value = |file: &str, key: &str| {
        let bytes = fs::read(format!("/proc/{pid}/{file}")).ok()?;
        let text = String::from_utf8_lossy(&bytes);
        let values = text.lines().find_map(|line| line.strip_prefix(key))?;
        values.split_whitespace().next()?.parse::<u64>().ok()
    };
    // An absent limit reads `unlimited`.
    first_value("status", "VmLck:") == Some(0) && first_value("limits", "Max locked memory").is_some()
}

/// Locks the segments of the binary or of one library.
fn lock_object(headers: &[ProgramHeader]) -> io::Result<()> {
    for header in headers.iter().filter(|header| header.kind == libc::PT_LOAD) {
        lock_memory(&header.addresses, Locking::OnFault)?;
    }

    // A backup has not run the code of a takeover yet. That code is in the binary and in the C library.
    let functions = [lock as *const (), libc::write as *const ()];
    let code = code_and_constants(headers);
    let is_needed =
        code.iter().any(|range| functions.iter().any(|function| range.contains(&function.addr())));
    if is_needed && code.iter().map(Range::len).sum::<usize>() <= MAX_PRELOAD {
        for range in &code {
            lock_memory(range, Locking::Now)?;
        }
    }
    Ok(())
}

/// Returns the read-only segments without the unwind tables, which end one of them and only serve a panic.
fn code_and_constants(headers: &[ProgramHeader]) -> Vec<Range<usize>> {
    let unwind_tables = headers.iter().find(|header| header.kind == libc::PT_GNU_EH_FRAME);
    let mut ranges = Vec::new();
    for header in headers.iter().filter(|header| header.kind == libc::PT_LOAD && !header.is_writable) {
        let mut range = header.addresses.clone();
        if let Some(tables) = unwind_tables
            && range.contains(&tables.addresses.start)
        {
            range.end = tables.addresses.start;
        }
        ranges.push(range);
    }
    ranges
}

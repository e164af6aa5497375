//! A search through pcre2-sys, for what the pcre2 crate cannot express: a deadline, most `regex_options`, a limit on
//! the offset of a match, and patterns that are not UTF-8.

#![allow(unsafe_code)]

use std::ffi::{c_int, c_void};
use std::ptr::{NonNull, null_mut};
use std::time::Instant;

use pcre2_sys as sys;

use super::search::Search;

/// Why PCRE2 has no result.
#[derive(Clone, Copy, Debug)]
pub(super) enum Pcre2Error {
    /// The pattern is invalid at `offset`.
    Compile { code: i32, offset: usize },
    /// The search failed on this text, for example by exceeding a limit.
    Match { code: i32 },
    /// The search was interrupted at its deadline.
    TimedOut,
}

unsafe extern "C" {
    /// Callouts are the only way to interrupt a search. pcre2-sys links this function, but does not declare it.
    fn pcre2_set_callout_8(
        context: *mut sys::pcre2_match_context_8,
        callout: unsafe extern "C" fn(*mut c_void, *mut c_void) -> c_int,
        data: *mut c_void,
    ) -> c_int;
}

/// Returns whether the pattern of `search` matches its text. Gives up at `until`.
pub(super) fn find(search: &Search, until: Instant) -> Result<bool, Pcre2Error> {
    let offset_limit = if search.last.is_some() { sys::PCRE2_USE_OFFSET_LIMIT } else { 0 };
    let options = search.options.bits() | offset_limit | sys::PCRE2_AUTO_CALLOUT;
    let code = if options & sys::PCRE2_UTF == 0 {
        Code::compile(&search.pattern, options)?
    } else {
        // With this option, the text around invalid UTF-8 is still searched. PCRE2 before 10.34 rejects it.
        Code::compile(&search.pattern, options | sys::PCRE2_MATCH_INVALID_UTF)
            .or_else(|_| Code::compile(&search.pattern, options))?
    };
    match code.search(search, Timer { until, steps: 0 }) {
        0.. => Ok(true),
        sys::PCRE2_ERROR_NOMATCH => Ok(false),
        sys::PCRE2_ERROR_CALLOUT => Err(Pcre2Error::TimedOut),
        code => Err(Pcre2Error::Match { code }),
    }
}

/// The state of the callout that interrupts a search at its deadline.
struct Timer {
    until: Instant,
    steps: u32,
}

impl Timer {
    /// Number of matching steps between two readings of the clock.
    const STEPS_PER_READING: u32 = 256;

    unsafe extern "C" fn step(_: *mut c_void, timer: *mut c_void) -> c_int {
        // SAFETY: `Code::search` passes a pointer to its own timer, and does not access that during the match.
        let timer = unsafe { &mut *timer.cast::<Self>() };
        timer.steps = timer.steps.wrapping_add(1);
        let is_late = timer.steps.is_multiple_of(Self::STEPS_PER_READING) && Instant::now() >= timer.until;
        if is_late { sys::PCRE2_ERROR_CALLOUT } else { 0 }
    }
}

/// Returns PCRE2's text for an error code.
pub(super) fn message(code: i32) -> String {
    let mut text = [0; 256];
    // SAFETY: PCRE2 writes at most the length of the buffer.
    let length = unsafe { sys::pcre2_get_error_message_8(code, text.as_mut_ptr(), text.len()) };
    let text = usize::try_from(length).ok().and_then(|length| text.get(..length));
    text.map_or_else(|| format!("error {code}"), |text| String::from_utf8_lossy(text).into_owned())
}

/// A compiled pattern.
struct Code(NonNull<sys::pcre2_code_8>);

impl Code {
    fn compile(pattern: &[u8], options: u32) -> Result<Self, Pcre2Error> {
        let (mut code, mut offset) = (0, 0);
        // SAFETY: the pattern has the stated length, and PCRE2 keeps no pointer to it.
        let compiled = unsafe {
            sys::pcre2_compile_8(address(pattern), pattern.len(), options, &mut code, &mut offset, null_mut())
        };
        NonNull::new(compiled).map(Self).ok_or(Pcre2Error::Compile { code, offset })
    }

    /// Returns the result of `pcre2_match`.
    fn search(&self, search: &Search, mut timer: Timer) -> i32 {
        let Search { ref text, first, last, kibibytes, .. } = *search;
        // SAFETY: the code is valid, the text has the stated length, and the timer outlives the match. Both allocations
        // are checked before use and freed once, by functions that accept null.
        unsafe {
            let data = sys::pcre2_match_data_create_from_pattern_8(self.0.as_ptr(), null_mut());
            let context = sys::pcre2_match_context_create_8(null_mut());
            let result = if data.is_null() || context.is_null() {
                sys::PCRE2_ERROR_NOMEMORY
            } else {
                sys::pcre2_set_offset_limit_8(context, last.unwrap_or(sys::PCRE2_UNSET));
                sys::pcre2_set_heap_limit_8(context, kibibytes);
                pcre2_set_callout_8(context, Timer::step, (&raw mut timer).cast());
                sys::pcre2_match_8(self.0.as_ptr(), address(text), text.len(), first, 0, data, context)
            };
            sys::pcre2_match_context_free_8(context);
            sys::pcre2_match_data_free_8(data);
            result
        }
    }
}

impl Drop for Code {
    fn drop(&mut self) {
        // SAFETY: this is the only owner of the code.
        unsafe { sys::pcre2_code_free_8(self.0.as_ptr()) };
    }
}

/// Returns a readable address even for an empty slice, whose pointer some versions of PCRE2 dereference.
fn address(bytes: &[u8]) -> *const u8 {
    if bytes.is_empty() { c"".as_ptr().cast() } else { bytes.as_ptr() }
}

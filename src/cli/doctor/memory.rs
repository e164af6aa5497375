//! Points out a VRRP process that cannot keep its code in memory.

use vrrpd_doctor::Report;
use vrrpd_sys::resident_code;

/// It is only a note, because most containers have such a limit, and the node works until its memory runs short.
const NOT_LOCKED: &str = "the VRRP process cannot lock its code in memory, so a memory shortage can delay adverts and \
                          takeovers; restart vrrpd with `LimitMEMLOCK=infinity` or `ulimit -l unlimited`, or with \
                          CAP_IPC_LOCK (`--cap-add IPC_LOCK`), which has no effect in a user namespace";

/// Adds the note to the first instance, although it concerns all of them.
pub(super) fn add_note(report: &mut Report, vrrp_pid: Option<i32>) {
    if vrrp_pid.is_some_and(resident_code::is_prevented)
        && let Some(instance) = report.instances.first_mut()
    {
        instance.notes.push(NOT_LOCKED.to_owned());
    }
}

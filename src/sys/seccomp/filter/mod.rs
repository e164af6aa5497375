//! Compiles a profile into a BPF program and installs it.
#![allow(unsafe_code)]

mod allowed;
#[cfg(test)]
mod tests;
mod trap;

use std::collections::BTreeMap;

use nix::errno::Errno;
use seccompiler::{
    BackendError, BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter,
    SeccompRule,
};

use self::allowed::Argument;
use super::profile::Profile;

pub(super) fn check_support() -> Result<(), Errno> {
    let no_program = std::ptr::null::<libc::sock_fprog>();
    let mode = libc::c_ulong::from(libc::SECCOMP_MODE_FILTER);
    // SAFETY: the kernel rejects the null pointer, so the call changes nothing.
    match Errno::result(unsafe { libc::prctl(libc::PR_SET_SECCOMP, mode, no_program) }) {
        // Only a kernel that supports filters tries to read the program.
        Ok(_) | Err(Errno::EFAULT) => Ok(()),
        Err(error) => Err(error),
    }
}

pub(super) fn install(profile: Profile) -> Result<(), Errno> {
    let mut program = compile(profile).map_err(|_| Errno::EINVAL)?;
    trap::install_handler(profile)?;
    if !has_other_threads() {
        return apply_to_this_thread(&mut program);
    }
    seccompiler::apply_filter_all_threads(&program).map_err(|error| match error {
        seccompiler::Error::Prctl(error) | seccompiler::Error::Seccomp(error) => {
            Errno::from_raw(error.raw_os_error().unwrap_or_default())
        }
        _ => Errno::EINVAL,
    })
}

/// Whether a preloaded library or an emulator has started a thread.
fn has_other_threads() -> bool {
    std::fs::read_dir("/proc/self/task").is_ok_and(|threads| threads.count() > 1)
}

/// Installs the filter with `prctl`. seccompiler uses the `seccomp` call, for which a systemd unit with
/// `SystemCallFilter=@system-service` kills the process.
fn apply_to_this_thread(program: &mut BpfProgram) -> Result<(), Errno> {
    nix::sys::prctl::set_no_new_privs()?;
    let len = program.len().try_into().map_err(|_| Errno::EINVAL)?;
    let filter = libc::sock_fprog { len, filter: program.as_mut_ptr().cast() };
    let mode = libc::c_ulong::from(libc::SECCOMP_MODE_FILTER);
    // SAFETY: seccompiler's instructions have the kernel's layout, and the kernel copies them during the call.
    Errno::result(unsafe { libc::prctl(libc::PR_SET_SECCOMP, mode, &raw const filter) }).map(drop)
}

fn compile(profile: Profile) -> Result<BpfProgram, BackendError> {
    let mut calls: BTreeMap<_, _> = allowed::unconditional(profile).map(|call| (call, Vec::new())).collect();
    for (call, arguments) in allowed::conditional(profile) {
        let conditions = arguments.into_iter().map(condition).collect::<Result<_, _>>()?;
        calls.entry(call).or_default().push(SeccompRule::new(conditions)?);
    }
    // Calls of the x32 ABI have other numbers, so the allow-list blocks them too.
    let architecture = std::env::consts::ARCH.try_into()?;
    let filter = SeccompFilter::new(calls, SeccompAction::Trap, SeccompAction::Allow, architecture)?;
    let mut program = BpfProgram::try_from(filter)?;
    // seccompiler kills a process that uses the ABI of another architecture, such as `int 0x80` on x86-64.
    for instruction in &mut program {
        let is_return = u32::from(instruction.code) == libc::BPF_RET | libc::BPF_K;
        if is_return && instruction.k == libc::SECCOMP_RET_KILL_PROCESS {
            instruction.k = SeccompAction::Errno(libc::ENOSYS.cast_unsigned()).into();
        }
    }
    Ok(program)
}

/// Compares only the low 32 bits of the argument, because the kernel ignores the others.
fn condition(argument: Argument) -> Result<SeccompCondition, BackendError> {
    let widen = |value: i32| u64::from(value.cast_unsigned());
    let (index, operator, value) = match argument {
        Argument::Is(index, value) => (index, SeccompCmpOp::Eq, value),
        Argument::IsNot(index, value) => (index, SeccompCmpOp::Ne, value),
        Argument::Masked { index, mask, value } => (index, SeccompCmpOp::MaskedEq(widen(mask)), value),
    };
    SeccompCondition::new(index, SeccompCmpArgLen::Dword, operator, widen(value))
}

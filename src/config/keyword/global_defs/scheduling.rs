//! The scheduling keywords that the checker process (`checker_*`) and the BFD process (`bfd_*`) have in
//! common.

use vrrpd_model::config::Scheduling;

use super::value::{U32, cpus, process_name, rt_priority};
use crate::draft::GlobalDraft;
use crate::keyword::line::{Line, Set};

/// Selects the process whose scheduling settings a keyword changes.
//=> Process
pub(super) trait Whose {
    fn scheduling(draft: &mut GlobalDraft) -> &mut Scheduling;
}

pub(super) struct Checkers;

impl Whose for Checkers {
    fn scheduling(draft: &mut GlobalDraft) -> &mut Scheduling {
        &mut draft.model.process.checkers
    }
}

pub(super) struct Bfd;

impl Whose for Bfd {
    fn scheduling(draft: &mut GlobalDraft) -> &mut Scheduling {
        &mut draft.model.process.bfd
    }
}

pub(super) fn name<P: Whose>(draft: &mut GlobalDraft, line: &mut Line<'_, '_>) -> Set {
    P::scheduling(draft).name = Some(process_name(line)?);
    Ok(())
}

/// Parses a nice value. An invalid one resets the setting to its default instead of keeping an earlier value.
pub(super) fn nice<P: Whose>(draft: &mut GlobalDraft, line: &mut Line<'_, '_>) -> Set {
    P::scheduling(draft).nice = 0;
    P::scheduling(draft).nice = line.number(-20, 19)?;
    Ok(())
}

pub(super) fn no_swap<P: Whose>(draft: &mut GlobalDraft) {
    P::scheduling(draft).no_swap = true;
}

pub(super) fn realtime<P: Whose>(draft: &mut GlobalDraft, line: &mut Line<'_, '_>) -> Set {
    P::scheduling(draft).rt_priority = Some(rt_priority(line)?);
    Ok(())
}

pub(super) fn affinity<P: Whose>(draft: &mut GlobalDraft, line: &mut Line<'_, '_>) -> Set {
    P::scheduling(draft).cpus = cpus(line)?;
    Ok(())
}

/// Parses an `RLIMIT_RTTIME` value. The soft limit is half of it, so 1 is raised to 2.
pub(super) fn rlimit_rttime<P: Whose>(draft: &mut GlobalDraft, line: &mut Line<'_, '_>) -> Set {
    P::scheduling(draft).rlimit_rttime = None;
    P::scheduling(draft).rlimit_rttime = Some(line.number::<u32>(1, U32)?.max(2));
    Ok(())
}

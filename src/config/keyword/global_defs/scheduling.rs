//! The scheduling keywords that the checker process (`checker_*`) and the BFD process (`bfd_*`) have in
//! common.

use vrrpd_model::config::Scheduling;

use super::value::{U32, cpus, process_name, rt_priority};
use crate::draft::GlobalDraft;
use crate::keyword::line::{Line, LineResult};

/// Selects the process whose scheduling settings a keyword changes.
pub(super) trait Process {
    fn scheduling(draft: &mut GlobalDraft) -> &mut Scheduling;
}

pub(super) struct Checkers;

impl Process for Checkers {
    fn scheduling(draft: &mut GlobalDraft) -> &mut Scheduling {
        &mut draft.model.process.checkers
    }
}

pub(super) struct Bfd;

impl Process for Bfd {
    fn scheduling(draft: &mut GlobalDraft) -> &mut Scheduling {
        &mut draft.model.process.bfd
    }
}

pub(super) fn name<P: Process>(draft: &mut GlobalDraft, line: &mut Line<'_, '_>) -> LineResult {
    P::scheduling(draft).name = Some(process_name(line)?);
    Ok(())
}

/// Parses a nice value. An invalid one resets the setting to its default instead of keeping an earlier value.
pub(super) fn nice<P: Process>(draft: &mut GlobalDraft, line: &mut Line<'_, '_>) -> LineResult {
    P::scheduling(draft).nice = 0;
    P::scheduling(draft).nice = line.number(-20, 19)?;
    Ok(())
}

pub(super) fn no_swap<P: Process>(draft: &mut GlobalDraft) {
    P::scheduling(draft).no_swap = true;
}

pub(super) fn realtime<P: Process>(draft: &mut GlobalDraft, line: &mut Line<'_, '_>) -> LineResult {
    P::scheduling(draft).rt_priority = Some(rt_priority(line)?);
    Ok(())
}

pub(super) fn affinity<P: Process>(draft: &mut GlobalDraft, line: &mut Line<'_, '_>) -> LineResult {
    P::scheduling(draft).cpus = cpus(line)?;
    Ok(())
}

/// Parses an `RLIMIT_RTTIME` value. The soft limit is half of it, so 1 is raised to 2.
pub(super) fn rlimit_rttime<P: Process>(draft: &mut GlobalDraft, line: &mut Line<'_, '_>) -> LineResult {
    P::scheduling(draft).rlimit_rttime = None;
    P::scheduling(draft).rlimit_rttime = Some(line.number::<u32>(1, U32)?.max(2));
    Ok(())
}

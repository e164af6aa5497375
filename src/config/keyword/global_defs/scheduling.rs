//! How the processes beside the VRRP worker are run: `checker_*` and `bfd_*` have the same rows.

use vrrpd_model::config::Scheduling;

use super::value::{U32, cpus, process_name, rt_priority};
use crate::draft::GlobalDraft;
use crate::keyword::line::{Line, Set};

/// The process that a row is about.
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

/// A number that is none leaves the default, not what an earlier line said.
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

/// The soft limit is half of it, so 1 is no limit that could be told of.
pub(super) fn rlimit_rttime<P: Whose>(draft: &mut GlobalDraft, line: &mut Line<'_, '_>) -> Set {
    P::scheduling(draft).rlimit_rttime = None;
    P::scheduling(draft).rlimit_rttime = Some(line.number::<u32>(1, U32)?.max(2));
    Ok(())
}

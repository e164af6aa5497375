//! The problems that only unicast instances have: a master that is no peer, and a cloud address on the wrong node.

use vrrpd_model::units::Instant;

use crate::engine::view::EngineView;
use crate::health::{Code, ObjectKind, Problem};
use crate::vrrp::{Slot, may_move_cloud_address};

/// Returns the problem of a backup that its master could not hear.
pub(super) fn missing_peer(engine: EngineView<'_>, slot: Slot) -> Option<Problem> {
    let master = engine.master_not_in_peers(slot)?;
    let name = &engine.instances[slot].settings().name;
    let cause = format!(
        "`unicast_peer` of {name} does not list the MASTER {master}, so a takeover by this node can leave two masters"
    );
    let since = engine.instances.since(slot);
    Some(Problem::new(Code::MasterNotInPeers, ObjectKind::Instance, name, since, cause).affecting([name]))
}

/// Returns the problem of a master whose cloud address may have stayed on a node that has yielded.
pub(super) fn brief_takeover(now: Instant, engine: EngineView<'_>, slot: Slot) -> Option<Problem> {
    let EngineView { instances, groups, .. } = engine;
    let instance = &instances[slot];
    let takeover = instance.brief_takeover().filter(|takeover| takeover.is_recent(now))?;
    if !may_move_cloud_address(instance.settings(), groups.scripts(slot)) {
        return None;
    }
    // Until the other node has yielded, the problem is a split brain.
    if instance.conflicts().any(|(_, conflict)| conflict.shows_master()) {
        return None;
    }

    // A sync group has no `notify_master_rx_lower_pri`, so that of one member stands in for it.
    let members = groups.with_siblings(slot);
    let has_run_script = |member: &Slot| {
        let member = &instances[*member];
        member.settings().notify.master_rx_lower_pri.is_some() && member.brief_takeover().is_none()
    };
    if !instance.settings().notify.runs_on_master() && members.iter().any(has_run_script) {
        return None;
    }

    // The members of a sync group share one problem.
    let object = &instances[members.first().copied().unwrap_or(slot)].settings().name;
    let name = &instance.settings().name;
    let cause = format!(
        "{} was also MASTER of {name} for a while. If its notify script has moved a cloud address, that address is \
         still there",
        takeover.rival()
    );
    Some(
        Problem::new(Code::BriefTakeover, ObjectKind::Instance, object, takeover.since(), cause)
            .affecting([name]),
    )
}

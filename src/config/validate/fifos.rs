//! Resolves the notify FIFOs of `global_defs` and their reader scripts.

use vrrpd_model::config::Fifo;

use crate::context::Context;
use crate::draft::{FifoDraft, GlobalDraft};

/// Returns the FIFOs in the order in which they are written, without duplicate paths.
pub(super) fn complete(global: &mut GlobalDraft, context: &mut Context<'_>) -> Vec<Fifo> {
    let all = std::mem::take(&mut global.notify.fifo);
    let mut vrrp = std::mem::take(&mut global.notify.vrrp_fifo);
    let mut lvs = std::mem::take(&mut global.notify.lvs_fifo);
    let same = |one: &FifoDraft, two: &FifoDraft| match (&one.path, &two.path) {
        (Some(one), Some(two)) => one.value.0 == two.value.0,
        _ => false,
    };
    for (keyword, second) in [("vrrp_notify_fifo", &mut vrrp), ("lvs_notify_fifo", &mut lvs)] {
        if same(&all, second)
            && let Some(path) = second.path.take()
        {
            context.warn(path.position, keyword, "has the same path as `notify_fifo` and is ignored");
        }
    }
    let is_shared = same(&vrrp, &lvs);
    if is_shared {
        if let (Some(_), Some(second)) = (&vrrp.reader, &lvs.reader) {
            let what = "reads the same FIFO as `vrrp_notify_fifo_script` and is ignored";
            context.warn(second.position, "lvs_notify_fifo_script", what);
        }
        vrrp.reader = vrrp.reader.or(lvs.reader.take());
        lvs.path = None;
    }
    let vrrp = fifo(vrrp).map(|fifo| Fifo { instances_only: !is_shared, ..fifo });
    let lvs = fifo(lvs).map(|fifo| Fifo { virtual_servers_only: true, ..fifo });
    fifo(all).into_iter().chain(vrrp).chain(lvs).collect()
}

fn fifo(draft: FifoDraft) -> Option<Fifo> {
    let (path, account) = draft.path?.value;
    let reader = draft.reader.map(|reader| reader.value);
    Some(Fifo { path, account, reader, instances_only: false, virtual_servers_only: false })
}

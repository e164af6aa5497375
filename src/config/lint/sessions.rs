//! BFD sessions that end where no path is lost.

use std::time::Duration;

use vrrpd_model::config::Model;

use super::Finding;

/// A busy machine keeps a process waiting for so long now and then.
const SHORT: Duration = Duration::from_millis(50);

pub(super) fn lint(model: &Model, found: &mut Vec<Finding>) {
    if model.global.process.bfd.rt_priority.is_some() {
        return;
    }
    for session in &model.bfd_instances {
        let detection = session.min_tx * u32::from(session.multiplier.get());
        if detection < SHORT {
            let text = format!(
                "the neighbour misses this node after {} ms, which a busy machine does not keep without `bfd_rt_priority`",
                detection.as_millis()
            );
            let (block, name) = ("bfd_instance", session.name.clone());
            found.push(Finding { code: "short-detection", block, name, keyword: "multiplier", text });
        }
    }
}

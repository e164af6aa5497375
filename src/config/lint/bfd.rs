//! Lints for BFD sessions that may go down although the path works.

use std::time::Duration;

use vrrpd_model::config::Model;

use super::Finding;

/// Shortest BFD detection time that is safe without real-time scheduling. A busy host can delay a process this long.
const MIN_SAFE_DETECTION: Duration = Duration::from_millis(50);

pub(super) fn lint(model: &Model, found: &mut Vec<Finding>) {
    if model.global.process.bfd.rt_priority.is_some() {
        return;
    }
    for session in &model.bfd_instances {
        let detection = session.min_tx * u32::from(session.multiplier.get());
        if detection < MIN_SAFE_DETECTION {
            let text = format!(
                "the BFD detection time of {} ms can expire on a loaded host although the path works; set \
                 `bfd_rt_priority`, or raise `min_tx` or `multiplier`",
                detection.as_millis()
            );
            let (block, name) = ("bfd_instance", session.name.clone());
            found.push(Finding { code: "short-detection", block, name, keyword: "multiplier", text });
        }
    }
}

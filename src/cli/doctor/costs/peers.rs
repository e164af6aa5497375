//! Finds the priority of the other node, on which the time of a failover and the effect of a weight depend.

use std::collections::HashMap;

use vrrpd_config::{FileSource, Request, read_offline};
use vrrpd_doctor::Report;
use vrrpd_model::config::{Model, VrrpInstance};
use vrrpd_model::units::{Priority, Rank};

/// Returns the configured priority of the other node for each instance for which it is known: from the file's `@ID`
/// lines for one other node, or else from the master's adverts.
pub(in crate::cli::doctor) fn peer_priorities(
    model: &Model,
    source: &Request<'_>,
    ids: &[String],
    report: &Report,
) -> HashMap<String, Priority> {
    let mut priorities = HashMap::new();
    let instances: HashMap<&str, &VrrpInstance> =
        model.instances.iter().map(|one| (&*one.name, &**one)).collect();
    for seen in &report.instances {
        if let Some(instance) = instances.get(&*seen.name)
            && let Some(priority) =
                seen.peer_priority.and_then(|priority| without_weights(priority, instance))
        {
            priorities.insert(seen.name.clone(), priority);
        }
    }

    for other in other_node(source, ids).iter().flat_map(|other| &other.instances) {
        if instances.get(&*other.name).is_some_and(|own| own.priority != other.priority) {
            priorities.insert(other.name.clone(), other.priority);
        }
    }
    priorities
}

/// Returns the configured priority of a healthy node that advertises `priority`.
fn without_weights(priority: Priority, instance: &VrrpInstance) -> Option<Priority> {
    let scripts = instance.track_scripts.iter().map(|tracked| tracked.weight);
    let processes = instance.track_processes.iter().map(|tracked| tracked.weight);
    let interfaces = instance.track_interfaces.iter().map(|tracked| tracked.weight);
    let bonus: i64 =
        scripts.chain(processes).chain(interfaces).map(|weight| i64::from(weight.get().max(0))).sum();
    let configured = u8::try_from(i64::from(priority.get()) - bonus).ok()?;
    // Lower priorities are those of a rank or a switchover.
    Priority::new(configured).filter(|_| configured >= Rank::MIN_HEALTHY)
}

fn other_node(source: &Request<'_>, ids: &[String]) -> Option<Model> {
    let others: Vec<&str> = ids.iter().map(String::as_str).filter(|id| *id != source.config_id).collect();
    let config_id = match (&others[..], ids.len()) {
        ([other], _) => other,
        // The file names only this node, and selects the other one with `@^ID`.
        ([], 1) => "other-node",
        _ => return None,
    };
    read_offline(&Request { config_id, ..*source }, &FileSource::default()).for_start().ok()
}

//! The files from which a process resumes, through to the node that starts with them. The first byte selects the file.

use std::time::Duration;

use vrrpd::daemon::fuzz;
use vrrpd_control::{History, InstanceTransition, ServerHistory, ServerRecord};
use vrrpd_model::units::Instant;
use vrrpd_proto::balancer::RealServerOverride;
use vrrpd_proto::engine::{Event, Resume, SavedLease};
use vrrpd_proto::takeover::lease::LeaseId;
use vrrpd_proto::vrrp::{ReplayState, ResumeState, State};

use super::bfd;
use super::node::{MODEL, Node, START, assert_status_is_printable, server_status};

/// What a resumed BFD session receives: AdminDown, Down and Up from its neighbor, and then nothing.
const BFD_MESSAGES: &[u8] = b"t\0\
    \n--\ns\x20\x00\x03\x18\0\0\0\x09\0\0\0\0\0\x01\0\0\0\x01\0\0\0\0\0\0\
    \n--\ns\x20\x40\x03\x18\0\0\0\x09\0\0\0\0\0\x01\0\0\0\x01\0\0\0\0\0\0\
    \n--\ns\x20\xc0\x03\x18\0\0\0\x09\0\0\0\x01\0\x01\0\0\0\x01\0\0\0\0\0\0\
    \n--\nt\xff";

pub(super) fn run(input: &[u8]) {
    if let Some((kind, content)) = input.split_first() {
        load(*kind, content);
    }
}

/// Returns `None` if the file is rejected.
fn load(kind: u8, content: &[u8]) -> Option<()> {
    match kind {
        b's' => {
            let saved = fuzz::state_file(content)?;
            let lease = |[id, until]: [u64; 2]| SavedLease {
                takeover: "db".to_owned(),
                id: LeaseId(id),
                until: Some(Instant::from_nanos(until)),
            };
            let states = saved.instances.into_iter().map(|(state, at)| (state, at, ReplayState::default()));
            resume(
                Resume { leases: saved.leases.into_iter().map(lease).collect(), ..Resume::default() },
                states,
            );
        }
        b'i' => fuzz::inventory(content, &MODEL),
        b'u' => {
            let (replay_states, changes) = fuzz::handover(content, &MODEL)?;
            resume(Resume::default(), replay_states.into_iter().map(|replay| (State::Master, START, replay)));
            show_history(&changes, Vec::new());
        }
        b'm' => {
            let (admin_states, unmanaged) = fuzz::maintenance(content, "this boot")?;
            resume(Resume { admin_states, unmanaged, ..Resume::default() }, []);
        }
        b'o' => apply_overrides(fuzz::overrides(content)?),
        b'l' => fuzz::undo_log(content),
        b'b' => bfd::resume(fuzz::session_store(content).unwrap(), BFD_MESSAGES),
        b't' => resume(Resume { takeovers: fuzz::takeover_file(content)?, ..Resume::default() }, []),
        b'h' => {
            let (instances, servers) = fuzz::history(content);
            show_history(&instances, servers);
        }
        _ => {}
    }
    Some(())
}

/// Runs a node whose first instances resume from `states`.
fn resume(saved: Resume, states: impl IntoIterator<Item = (State, Instant, ReplayState)>) {
    let states = MODEL.instances.iter().zip(states).map(|(instance, (state, last_advert, replay))| {
        ResumeState { key: instance.key(), state, last_advert, is_notify_pending: false, replay }
    });
    let mut node = Node::resume(&MODEL, &Resume { instances: states.collect(), ..saved });
    node.advance(Duration::from_secs(4));
    assert_status_is_printable(&node.service());
    node.handle(Event::Stop);
}

fn apply_overrides(overrides: Vec<RealServerOverride>) {
    let service = Node::start(&MODEL).service();
    service.update(|cache| cache.virtual_servers.add_page(server_status(overrides)));
    assert_status_is_printable(&service);
}

fn show_history(instances: &[InstanceTransition], servers: Vec<ServerRecord>) {
    let service = Node::start(&MODEL).service();
    let mut server_history = ServerHistory::default();
    for record in servers {
        server_history.add(record);
    }
    service.update(|cache| {
        cache.virtual_servers.set_history(server_history);
        for change in History::new(instances, &MODEL.instances, Duration::ZERO).changes() {
            cache.record_change(&change);
        }
    });
    assert_status_is_printable(&service);
}

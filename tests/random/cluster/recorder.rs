//! Runs each event on a cluster, waits until the cluster has settled, and records the result.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;
use std::{io, thread};

use nix::sys::stat::{Mode, umask};
use vrrpd_test_support::sandbox;

use super::Cluster;
use crate::client::{Client, Lifetime, STALL_TIMEOUT, Trace};
use crate::clock::{now, wait_until};
use crate::observation::{Observation, Recording, Traffic};
use crate::plan::{Event, Plan};
use crate::topology::{Node, Server};

/// The time that a daemon may need from a state change to the start of its notify script.
const NOTIFY_LATENCY: Duration = Duration::from_millis(600);
/// A health check and its retry time out within 4 s. The client then needs 2 s to list the real servers in use.
const HEALTH_CHECK_TIME: Duration = Duration::from_secs(6);
/// A cluster that still changes its state after this time is flapping, and is recorded as it is.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(20);
/// Linux replaces a stale neighbor entry after 5 s and three unanswered probes.
const NEIGHBOR_TIMEOUT: Duration = Duration::from_secs(9);
/// IPVS may not yet have sent a connection that is younger than this to the backup.
const SYNC_DELAY: Duration = Duration::from_secs(3);

/// Runs a plan on a new cluster in which each node has the given program. `event_delay` precedes each event.
pub(crate) fn record(
    plan: &Plan,
    programs: &BTreeMap<Node, PathBuf>,
    event_delay: Duration,
) -> io::Result<Recording> {
    // `enable_script_security` rejects scripts in a directory that others can write to.
    umask(Mode::S_IWGRP | Mode::S_IWOTH);
    let directory = sandbox::directory();
    let mut cluster = Cluster::new(plan.site(), programs, directory.path())?;
    let observations = plan
        .events()
        .iter()
        .map(|event| observe(&mut cluster, event, event_delay).map_err(|error| format!("{event}: {error}")))
        .collect();

    let mut logs = BTreeMap::new();
    for (&node, host) in &mut cluster.hosts {
        logs.insert(node, host.daemon().log()?);
    }
    Ok(Recording { observations, logs })
}

fn observe(cluster: &mut Cluster, event: &Event, delay: Duration) -> io::Result<Observation> {
    thread::sleep(delay);
    cluster.annotate_logs(&event.to_string())?;
    let start = now();
    let _between_events = cluster.client.take_trace();
    let mut established = cluster.client.established();
    established.retain(|_, connection| connection.opened() + SYNC_DELAY < start);

    for action in event.actions() {
        cluster.perform(action)?;
    }
    let action_time = now() - start;
    wait_until_settled(cluster, event);
    if cluster.failures.is_empty() {
        wait_for_traffic(cluster);
    }

    let trace = cluster.client.take_trace();
    let mut observation = Observation {
        event: event.number(),
        configured: cluster.site.instances().iter().flat_map(|instance| instance.resources()).collect(),
        resolution: trace.resolution().ok_or_else(|| io::Error::other("the client has stopped"))?,
        action_time,
        has_failures: !cluster.failures.is_empty(),
        traffic: traffic(cluster, &trace),
        servers_in_use: trace.reaches_virtual_server().then(|| trace.servers_in_use()),
        survived: await_survivors(&cluster.client, &established),
        ..Observation::default()
    };
    add_node_states(&mut observation, cluster, start);
    Ok(observation)
}

/// Waits until no notify script has run for as long as an election can take.
fn wait_until_settled(cluster: &Cluster, event: &Event) {
    let detected = now() + event.jitter();
    let mut quiet_time = cluster.site.election_time() + NOTIFY_LATENCY;
    if cluster.site.has_virtual_server() {
        quiet_time = quiet_time.max(HEALTH_CHECK_TIME);
    }
    loop {
        let busy_until =
            cluster.hosts.values().map(|host| host.journal().busy_until()).fold(detected, Ord::max);
        let deadline = (busy_until + quiet_time).min(detected + SETTLE_TIMEOUT);
        let Some(remaining) = deadline.checked_sub(now()) else { return };
        // The deadline moves closer when a running script ends.
        thread::sleep(remaining.min(quiet_time));
    }
}

fn wait_for_traffic(cluster: &Cluster) {
    wait_until(NEIGHBOR_TIMEOUT, || {
        let needs_virtual_server = cluster.site.has_virtual_server();
        cluster.client.reaches_every_vip()
            && (!needs_virtual_server || cluster.client.reaches_virtual_server())
    });
}

fn traffic(cluster: &Cluster, trace: &Trace) -> BTreeMap<String, Traffic> {
    let journals: BTreeMap<_, _> = cluster.hosts.iter().map(|(&node, host)| (node, host.journal())).collect();
    let mut targets = BTreeMap::new();
    for instance in cluster.site.instances() {
        let name = instance.name();
        for vip in instance.vips() {
            let traffic = Traffic {
                is_reachable: trace.reaches_vip(vip),
                outage: trace.vip_outage(vip, |_, _| true),
                service_outage: trace.vip_outage(vip, |node, time| journals[&node].service_runs(&name, time)),
                moves: trace.moves(vip),
                timeline: trace.timeline(vip),
            };
            targets.insert(vip.to_string(), traffic);
        }
    }
    if cluster.site.has_virtual_server() {
        let traffic = Traffic {
            is_reachable: trace.reaches_virtual_server(),
            outage: trace.virtual_server_outage(),
            ..Traffic::default()
        };
        targets.insert("new connections".into(), traffic);
    }
    targets
}

/// Waits until each of the connections has either received another reply or been closed, and returns which.
fn await_survivors(client: &Client, connections: &BTreeMap<Server, Lifetime>) -> BTreeMap<Server, bool> {
    let settled = now();
    let mut survived = BTreeMap::new();
    for (&server, before) in connections {
        let current =
            || client.established().remove(&server).filter(|current| current.opened() == before.opened());
        wait_until(2 * STALL_TIMEOUT, || current().is_none_or(|current| current.last_reply() > settled));
        survived.insert(server, current().is_some());
    }
    survived
}

fn add_node_states(observation: &mut Observation, cluster: &mut Cluster, start: Duration) {
    for (&node, host) in &mut cluster.hosts {
        if host.daemon().is_running() {
            observation.running.insert(node);
        }
        for resource in host.resources() {
            observation.holders.entry(resource).or_default().insert(node);
        }
        for (receiver, state) in host.journal().notifications(start) {
            observation.notifications.entry(format!("{receiver} on {node:?}")).or_default().push(state);
        }
    }
}

//! The IPVS table as a whole: flushing at shutdown, fwmarks for groups, and changes by other programs.

use vrrpd_model::config::virtual_server::Forwarding;
use vrrpd_proto::balancer::{DestinationId, Event, StatusCursor, StatusItem, TableEntry};

use super::harness::Harness;
use super::kernel::Kernel;
use super::start::pool;

fn after_a_stop(settings: &str) -> Vec<String> {
    let servers = pool("omega\nquorum_down /bin/qdown", "notify_down /bin/down", "");
    let mut harness = Harness::new(&format!("global_defs {{\n{settings}\n}}\n{servers}"));
    harness.run(2);
    harness.actions();
    harness.log();
    harness.handle(Event::Stop);
    harness.expect_log(&[]);
    harness.actions()
}

#[test]
fn lvs_flush_on_stop_notifies_only_the_quorum() {
    let actions = ["run /bin/qdown", "VS [10.0.0.1]:tcp:80 DOWN"];
    let with = |first: &'static str| [&[first][..], &actions].concat();
    assert_eq!(after_a_stop("lvs_flush_on_stop"), with("flush"));
    assert_eq!(after_a_stop("lvs_flush_on_stop VS"), with("remove 10.0.0.1:tcp:80"));
}

#[test]
fn a_flushed_table_is_restored_but_an_incomplete_one_is_left_alone() {
    let mut harness = Harness::new(&pool("", "weight 2", ""));
    harness.run(2);
    harness.actions();
    harness.log();
    let mut entries = harness.kernel.entries();
    harness.handle(Event::Table(entries.clone()));
    entries[0].destinations.pop();
    harness.kernel = Kernel::of(entries.clone());
    harness.handle(Event::Table(entries));
    harness.expect(&[]);
    harness.expect_log(&[]);
    harness.kernel = Kernel::default();
    harness.handle(Event::Table(Vec::new()));
    let mut actions = harness.actions();
    actions.sort();
    let server = "add 10.0.0.1:tcp:80 > 10.1.0";
    assert_eq!(actions, ["add 10.0.0.1:tcp:80", &format!("{server}.1:80 2"), &format!("{server}.2:80 1")]);
    harness.expect_log(&["The IPVS table was flushed; restoring the virtual servers"]);
}

#[test]
fn a_group_with_a_fwmark_is_one_service_for_each_family() {
    let group = |name: &str, lines: &str| {
        format!(
            "virtual_server_group {name} {{\n{lines}\n}}\nvirtual_server group {name} {{\n lb_algo rr\n lb_kind TUN\n \
             protocol TCP\n real_server 10.1.0.1 80 {{\n }}\n}}\n"
        )
    };
    let addresses = group("addresses", "10.0.0.1-10.0.0.9 80\nfd00::1 80");
    let marked = group("marked", "10.0.1.1 80\nfwmark 7");
    let mut harness = Harness::new(&format!("global_defs {{\nnftables_ipvs\n}}\n{marked}{addresses}"));
    harness.run(0);
    let actions = harness.actions();
    let services: Vec<&str> = actions
        .iter()
        .filter(|line| line.starts_with("add") && !line.contains('>'))
        .map(String::as_str)
        .collect();
    assert_eq!(services, ["add 10.0.1.1:tcp:80", "add mark 7", "add mark 1000", "add mark 1000 of IPv6"]);
}

/// Returns a running virtual server that has a sorry server and two real servers, of which the second is
/// down.
fn with_one_server_down() -> Harness {
    let mut harness =
        Harness::new(&pool("sorry_server 10.1.0.9 80\npersistence_granularity 255.255.255.255", "", ""));
    harness.fails("10.1.0.2:80");
    harness.run(5);
    harness.actions();
    harness.log();
    harness
}

/// Changes the kernel's table as `ipvsadm` would, and returns the result.
fn tamper(harness: &mut Harness, change: impl FnOnce(&mut Vec<TableEntry>)) -> Vec<TableEntry> {
    let mut entries = harness.kernel.entries();
    change(&mut entries);
    harness.kernel = Kernel::of(entries.clone());
    entries
}

/// Adds the destination 10.1.0.`host` to the first service.
fn add_destination(entries: &mut [TableEntry], host: u8) {
    let (_, settings) = entries[0].destinations[0];
    entries[0].destinations.push((DestinationId { address: [10, 1, 0, host].into(), port: 80 }, settings));
}

#[test]
fn a_reload_restores_entries_that_were_removed_or_changed() {
    let changes: [fn(&mut Vec<TableEntry>); 7] = [
        |entries| entries.clear(),
        |entries| entries[0].destinations.clear(),
        |entries| entries[0].settings.scheduler = "wlc".to_owned(),
        |entries| entries[0].destinations[0].1.weight = 0,
        |entries| entries[0].destinations[0].1.forwarding = Forwarding::Direct,
        |entries| add_destination(entries, 2),
        |entries| add_destination(entries, 9),
    ];
    for (case, change) in changes.into_iter().enumerate() {
        let mut harness = with_one_server_down();
        let before = harness.kernel.clone();
        let entries = tamper(&mut harness, change);
        harness.handle(Event::Reconcile(entries));
        assert_eq!(harness.kernel, before, "case {case}");
        assert_eq!(harness.log().len(), 1, "case {case}");
        assert!(harness.scripts.is_empty(), "case {case}");
    }
}

#[test]
fn a_reload_leaves_correct_and_unconfigured_entries_alone() {
    let mut harness = with_one_server_down();
    // The balancer does not track unconfigured entries, so its view cannot equal the kernel's.
    harness.has_rejected = true;
    let entries = tamper(&mut harness, |entries| {
        // The kernel's reply does not distinguish a full-length granularity from the default.
        entries[0].settings.granularity = None;
        add_destination(entries, 77);
    });
    harness.handle(Event::Reconcile(entries));
    harness.expect(&[]);
    harness.expect_log(&[]);
}

#[test]
fn status_reports_the_kernel_state_without_changing_it() {
    let mut harness = with_one_server_down();
    let service = harness.kernel.entries()[0].id;
    let mut status_after = |change: fn(&mut Vec<TableEntry>)| {
        let entries = tamper(&mut harness, change);
        harness.balancer.observe_table(&entries);
        harness.run(30);
        harness.expect(&[]);
        match &harness.balancer.status_page(StatusCursor::default(), 2).items[..] {
            [StatusItem::Server(server), StatusItem::Real(real)] => (server.clone(), real.clone()),
            pieces => panic!("{pieces:?}"),
        }
    };
    let (server, real) = status_after(|entries| {
        entries[0].settings.scheduler = "wlc".to_owned();
        entries[0].destinations[0].1.weight = 7;
    });
    assert_eq!((&*server.scheduler, real.weight, real.is_missing), ("wlc", Some(7), false));
    let (server, real) = status_after(|entries| entries[0].destinations.clear());
    assert_eq!(
        (server.is_missing, server.ipvs_error, real.weight, real.is_missing),
        (false, None, None, true)
    );
    let (server, _) = status_after(Vec::clear);
    assert!(server.is_missing && server.ipvs_error.is_some());
    assert_eq!(harness.balancer.service_in_table(), Some(service), "the flush must still be detected");
}

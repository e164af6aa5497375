//! Snapshots of the lint output for configurations that are valid but would not fail over.

use std::fs;

use vrrpd_config::{FileSource, Severity};

use super::super::checker::ConfigChecker;
use super::super::report::Report;
use super::options;
use crate::cli::input_files::name_nodes;
use crate::cli::{MessageFormat, render_problems};

fn render(report: &Report, format: MessageFormat) -> String {
    render_problems(&report.problems().cloned().collect::<Vec<_>>(), format, false)
}

/// Returns the problems and roles that `--check-config --cluster` prints.
fn output(files: &[(&str, &str)]) -> String {
    let directory = tempfile::tempdir().unwrap();
    let mut paths = Vec::new();
    for (name, text) in files {
        let file = directory.path().join(format!("{name}.conf"));
        fs::write(&file, text).unwrap();
        paths.push(file.into());
    }
    let report =
        ConfigChecker::new(&options(&[]), &FileSource::default()).check_cluster(&name_nodes(&paths).unwrap());
    let has_error = report.problems().any(|problem| problem.severity == Severity::Error);
    assert_eq!(
        report.status().code(),
        if has_error { 5 } else { 0 },
        "warnings do not change the exit status"
    );
    let text = render(&report, MessageFormat::Human) + &report.roles();
    text.replace(&format!("{}/", directory.path().display()), "")
}

fn instance(name: &str, priority: u8, lines: &str, address: &str) -> String {
    format!(
        "vrrp_instance {name} {{
    interface eth0
    virtual_router_id 51
    priority {priority}
{lines}    virtual_ipaddress {{
        {address}/24
    }}
}}
"
    )
}

#[test]
fn a_weight_that_is_too_small() {
    let track = "    track_script {\n        chk weight -5\n    }\n";
    let check = "vrrp_script chk {\n    script /bin/true\n    interval 2\n}\n\n".to_owned();
    let node = |priority| check.clone() + &instance("web", priority, track, "10.0.0.100");
    insta::assert_snapshot!(output(&[("a", &node(150)), ("b", &node(100))]), @r"
    warning[weight-too-small]: failed checks cannot cause a failover: the priority of a never falls below 145, and b has at most 100; use a larger weight. If the script stops the daemon to fail over, add the comment `# vrrpd: allow weight-too-small`
      --> a.conf:10:5
       |
    10 |     track_script {
       |     ^^^^^^^^^^^^
    web (VRID 51): a is MASTER with priority 150, then b (100) after 3.61 s
    ");
}

#[test]
fn equal_priorities_and_peers_of_one_side() {
    let node = |own: u8, peer: u8| {
        let lines =
            format!("    unicast_src_ip 10.0.0.{own}\n    unicast_peer {{\n        10.0.0.{peer}\n    }}\n");
        instance("web", 100, &lines, "10.0.0.100")
    };
    insta::assert_snapshot!(output(&[("a", &node(1, 2)), ("b", &node(2, 3))]), @r"
    warning[equal-priority]: b and a both have priority 100, so their start order and IP addresses decide the election; give the preferred node a higher priority
     --> a.conf:4:5
      |
    4 |     priority 100
      |     ^^^^^^^^

    error[peers-one-sided]: split brain in `web`: b sends no adverts to a; add 10.0.0.1 to `unicast_peer` on b, or the comment `# vrrpd: allow peers-one-sided` above it if b reaches a through NAT or a secondary address
     --> b.conf:6:5
      |
    6 |     unicast_peer {
      |     ^^^^^^^^^^^^
    web (VRID 51): two nodes can be MASTER at the same time
    ");
}

#[test]
fn two_clusters_on_one_virtual_router_id() {
    let files = [instance("web", 150, "", "10.0.0.100"), instance("mail", 100, "", "10.0.0.200")];
    insta::assert_snapshot!(output(&[("a", &files[0]), ("b", &files[1])]), @r"
    error[alone]: a has no failover partner: no other node has an instance with the same VRID and VIP
     --> a.conf:5:5
      |
    5 |     virtual_ipaddress {
      |     ^^^^^^^^^^^^^^^^^

    error[alone]: b has no failover partner: no other node has an instance with the same VRID and VIP
     --> b.conf:5:5
      |
    5 |     virtual_ipaddress {
      |     ^^^^^^^^^^^^^^^^^

    warning[number-shared]: VRID 51 is used for 10.0.0.100 on a and for 10.0.0.200 on b, so on one LAN only one of them is MASTER; use separate VRIDs, or the same VIPs
     --> b.conf:3:5
      |
    3 |     virtual_router_id 51
      |     ^^^^^^^^^^^^^^^^^
    web (VRID 51): a is MASTER with priority 150, without a backup
    mail (VRID 51): b is MASTER with priority 100, without a backup
    ");
}

#[test]
fn split_brain_fails_the_check_unless_it_is_allowed() {
    let directory = tempfile::tempdir().unwrap();
    let check = |comment: &str, arguments: &[&str]| {
        let nodes = [("a", 150, 1), ("b", 100, 2)].map(|(name, priority, interval)| {
            let file = directory.path().join(name);
            let lines = format!("    advert_int {interval} {comment}\n");
            fs::write(&file, instance("web", priority, &lines, "10.0.0.100")).unwrap();
            file.into()
        });
        let report = ConfigChecker::new(&options(arguments), &FileSource::default())
            .check_cluster(&name_nodes(&nodes).unwrap());
        assert_eq!(report.roles(), "web (VRID 51): two nodes can be MASTER at the same time\n");
        (report.status().code(), render(&report, MessageFormat::Short))
    };
    let (status, text) = check("", &[]);
    assert!(
        text.contains("/b:5:5: error: split brain in `web`: ") && text.ends_with(" [interval-differs]\n"),
        "{text}"
    );
    assert_eq!(status, 5);
    assert_eq!(check("", &["--allow", "interval-differs"]), (0, String::new()));
    assert_eq!(check("# vrrpd: allow interval-differs", &[]), (0, String::new()));
}

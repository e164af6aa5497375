//! Tests of the output of `vrrpd nodes`.

use super::*;
use crate::test_support::cluster::{add_instances, hostile, now, pair, unknown_node, warning};

fn terminal(width: usize) -> Style {
    Style::new(false, Some(width))
}

#[test]
fn each_node_has_a_row_and_each_instance_a_column() {
    let expected = "\
NODE  ADDRESS    VERSION  LAST SEEN  web         db
lb1   192.0.2.1  0.2.0    this node  MASTER 150  BACKUP 100
lb2   192.0.2.2  0.2.0    2 s ago    FAULT       MASTER 150

web has no standby: lb2 is in FAULT (check haproxy)
";
    assert_eq!(nodes(&pair(), &[], now(), Style::PLAIN), expected);
    assert_eq!(nodes(&pair(), &[], now(), terminal(59)), expected);
    assert!(nodes(&pair(), &[], now(), Style::new(true, Some(80))).contains("\x1b[32mMASTER 150\x1b[0m"));
}

#[test]
fn a_narrow_terminal_gets_a_row_for_each_instance() {
    let mut cluster = pair();
    cluster.nodes[0].instances[1].maintenance = true;
    cluster.nodes.push(unknown_node());
    let expected = "\
NODE  ADDRESS    VERSION  LAST SEEN
lb1   192.0.2.1  0.2.0    this node
lb2   192.0.2.2  0.2.0    2 s ago
-     192.0.2.3  -        never

INSTANCE  lb1                       lb2
web       MASTER 150                FAULT
db        BACKUP 100 (maintenance)  MASTER 150

INSTANCE  192.0.2.3
web       unknown
db        unknown

web has no standby: lb2 is in FAULT (check
haproxy)
";
    assert_eq!(nodes(&cluster, &[], now(), terminal(48)), expected);
}

#[test]
fn hundreds_of_findings_are_shortened_on_a_terminal_but_not_in_a_pipe() {
    let mut cluster = pair();
    add_instances(&mut cluster, 300);
    cluster.findings.push(warning("config_drift", "db differs"));
    let (piped, shown) =
        (nodes(&cluster, &[], now(), Style::PLAIN), nodes(&cluster, &[], now(), terminal(80)));
    for text in [&piped, &shown] {
        assert!(text.lines().all(|line| line.len() <= 80), "{text}");
        assert!(text.contains("\nvi299     MASTER 150  -\n") && text.contains("\ndb differs\n"), "{text}");
    }
    assert_eq!(piped.matches("has no standby").count(), 301);
    assert_eq!(shown.matches("has no standby").count(), MAX_FINDINGS_PER_KIND);
    assert!(shown.contains("... and 291 more."), "{shown}");
}

#[test]
fn nodes_that_share_a_name_or_an_ip_address_can_be_told_apart() {
    let mut cluster = pair();
    cluster.nodes[1].name = Some("lb1".to_owned());
    cluster.nodes[1].address = ([192, 0, 2, 1], 9166).into();
    assert!(
        nodes(&cluster, &[], now(), terminal(50)).contains("\nINSTANCE  192.0.2.1:9165  192.0.2.1:9166\n")
    );
}

#[test]
fn text_from_a_peer_is_escaped_in_both_layouts() {
    for style in [Style::PLAIN, terminal(1)] {
        let text = nodes(&hostile(), &[], now(), style);
        assert!(text.contains("\\x1b[2J\\x0a\\u{202e}") && !text.contains(['\x1b', '\u{202e}']), "{text}");
    }
}

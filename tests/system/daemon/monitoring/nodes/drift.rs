//! Differences between the running configurations, and the comments that allow them.

use super::site::{LIMIT, Site};
use crate::harness::cli::run_command;

#[test]
fn a_forgotten_check_is_drift_until_a_comment_on_either_node_allows_it() {
    let site = Site::new(2);
    let configurations = [
        site.configuration(1, "", ""),
        site.configuration(2, "", "").replace("track_script {\nhaproxy\n}", ""),
    ];
    let nodes = [1, 2].map(|number| site.start(number, &configurations[number - 1]));
    let expect = |what: &str, is_drift: bool| {
        site.lab.wait(LIMIT, what, || {
            nodes.iter().map(|node| run_command(node, &["nodes"])).all(|(status, output)| {
                if is_drift {
                    output.contains("lb1 tracks `haproxy` and lb2 does not")
                } else {
                    status == Some(0)
                }
            })
        });
    };
    for (node, configuration) in nodes.iter().zip(&configurations) {
        for (comment, is_drift) in [("checks-differ", false), ("addresses-differ", true)] {
            node.write_configuration(
                &configuration.replace("vrrp_instance", &format!("# vrrpd: allow {comment}\nvrrp_instance")),
            );
            assert_eq!(run_command(node, &["reload"]).0, Some(0));
            expect(comment, is_drift);
        }
    }
}

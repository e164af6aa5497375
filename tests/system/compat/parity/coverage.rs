//! Checks that the test configurations (probes) use every keyword correctly, and also incorrectly where that
//! is possible.

use std::collections::BTreeSet;
use std::path::Path;

use vrrpd::config::{Consequence, Problem};

use super::lab::Lab;
use super::probes;

/// Keywords that keepalived rejects in every use, with the reason.
const NEVER_ACCEPTED: &[(&str, &str, &str)] = &[
    ("global_defs", "vrrp_vmac_garp_intvl", DEPRECATED),
    ("vrrp_sync_group", "global_tracking", DEPRECATED),
    ("vrrp_instance", "linkbeat_use_polling", DEPRECATED),
    ("vrrp_instance", "lvs_sync_daemon_interface", DEPRECATED),
    ("vrrp_instance", "thread_timer_expired", DEPRECATED),
    ("vrrp_instance", "vmac_garp_intvl", DEPRECATED),
    ("virtual_server/real_server/HTTP_GET", "nb_get_retry", DEPRECATED),
    ("virtual_server/real_server/SSL_GET", "nb_get_retry", DEPRECATED),
];

const DEPRECATED: &str = "each use is reported as deprecated";

/// Keywords for which keepalived accepts even the invalid example in `keywords.tsv`, each with the reason.
const NEVER_REJECTED: &[(&str, &str, &str)] = &[
    ("virtual_server/real_server/HTTP_GET/url", "regex_options", ONLY_LOGGED),
    ("virtual_server/real_server/HTTP_GET/url", "regex_min_offset", ONLY_LOGGED),
    ("virtual_server/real_server/HTTP_GET/url", "regex_max_offset", ONLY_LOGGED),
    ("virtual_server/real_server/HTTP_GET/url", "regex_stack", ONLY_LOGGED),
    ("virtual_server/real_server/SSL_GET/url", "regex_options", ONLY_LOGGED),
    ("virtual_server/real_server/SSL_GET/url", "regex_min_offset", ONLY_LOGGED),
    ("virtual_server/real_server/SSL_GET/url", "regex_max_offset", ONLY_LOGGED),
    ("virtual_server/real_server/SSL_GET/url", "regex_stack", ONLY_LOGGED),
];

const ONLY_LOGGED: &str = "keepalived only logs it";

/// A keyword's place in the configuration: the path of its enclosing blocks, and the keyword itself.
type Use = (String, String);

#[test]
fn every_keyword_has_a_valid_probe_and_if_possible_an_invalid_one() {
    let lab = Lab::new();
    let (mut accepted, mut rejected) = (BTreeSet::new(), BTreeSet::new());
    for probe in probes::all().iter().filter(|probe| probe.differs.is_empty()) {
        let directory = lab.write_files(probe);
        let main = directory.path().join(probe.main);
        let reading = lab.ours(&main, probe.strict);
        let uses = uses(&std::fs::read_to_string(&main).unwrap_or_default());
        if reading.keepalived_status() == 0 {
            accepted.extend(uses.into_iter().map(|(_, found)| found));
        } else {
            let refused = rejected_lines(&main, &reading.problems);
            rejected
                .extend(uses.into_iter().filter(|(line, _)| refused.contains(line)).map(|(_, found)| found));
        }
    }
    let mut missing = Vec::new();
    for row in probes::table::rows() {
        let keyword_use = (row.block.to_owned(), row.keyword.to_owned());
        let listed = |list: &[(&str, &str, &str)]| {
            list.iter().any(|(block, keyword, _)| (*block, *keyword) == (row.block, row.keyword))
        };
        if accepted.contains(&keyword_use) == listed(NEVER_ACCEPTED) {
            missing.push(format!(
                "{} in {}: accepted {}",
                row.keyword,
                row.block,
                accepted.contains(&keyword_use)
            ));
        }
        if row.can_be_wrong() && rejected.contains(&keyword_use) == listed(NEVER_REJECTED) {
            missing.push(format!(
                "{} in {}: refused {}",
                row.keyword,
                row.block,
                rejected.contains(&keyword_use)
            ));
        }
    }
    assert!(missing.is_empty(), "{}\n{}", missing.len(), missing.join("\n"));
}

/// Returns the numbers of the lines in the main file that have a problem.
fn rejected_lines(main: &Path, problems: &[Problem]) -> BTreeSet<u32> {
    let refuses = |problem: &&Problem| {
        problem.class().is_some() || matches!(problem.consequence, Consequence::MissingWord { .. })
    };
    problems
        .iter()
        .filter(|problem| *problem.file == *main)
        .filter(refuses)
        .map(|problem| problem.line)
        .collect()
}

/// Returns the line number, block and keyword of each line.
///
/// This simple parser is enough for the test configurations, in which a line is either a `}` or a keyword
/// with its arguments and an optional `{`.
fn uses(text: &str) -> Vec<(u32, Use)> {
    let (mut path, mut found): (Vec<&str>, Vec<(u32, Use)>) = (Vec::new(), Vec::new());
    for (number, line) in (1..).zip(text.lines()) {
        let Some(word) = line.split([' ', '\t', '{']).find(|word| !word.is_empty()) else { continue };
        if word == "}" {
            path.pop();
            continue;
        }
        let block = if path.is_empty() { "/".to_owned() } else { path.join("/") };
        found.push((number, (block, word.to_owned())));
        if line.trim_end().ends_with('{') {
            path.push(word);
        }
    }
    found
}

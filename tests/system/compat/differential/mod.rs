//! Compares vrrpd with keepalived on whole configurations: whether `-t` accepts them, unknown keywords, and
//! the dumps.
//!
//! Needs root, `ip`, `mount`, keepalived (`KEEPALIVED` or in `PATH`) and its samples; fails if one is
//! missing. `DIFFERENTIAL_MUTATIONS=N` tests N mutations of each file instead of [`mutation::MUTATIONS_PER_FILE`].

mod config_test;
mod corpus;
mod coverage;
mod differences;
mod dump;
mod lab;
mod mutation;
mod unknown;

use config_test::{Case, Tally};
use differences::Differences;
use lab::Lab;
use vrrpd_test_support::keepalived::{BuildOptions, Release};

use crate::harness::summary;

/// Minimum percentage of configurations that vrrpd must accept or reject as keepalived 2.4.3 does.
const AGREE_WITH_REFERENCE: f64 = 98.0;
/// Minimum percentage of configurations that vrrpd must accept or reject as keepalived 2.2.7 does, which
/// knows fewer keywords. 95.3 % were measured.
const AGREE_WITH_DEBIAN_12: f64 = 94.0;

#[test]
fn the_corpus_is_large_partly_invalid_and_uses_every_keyword() {
    let files = corpus::own();
    assert!(files.len() >= 300, "{} files", files.len());
    let faulty = files.iter().filter(|file| file.id.starts_with("faulty/")).count();
    assert!(faulty * 8 >= files.len() && faulty * 4 <= files.len(), "{faulty} of {} are faulty", files.len());
    let missing = coverage::missing(&files);
    assert!(missing.is_empty(), "in no file:\n{}", missing.join("\n"));
    let dumped = dump::files(files).len();
    assert!(dumped >= 50, "the dumps of {dumped} files are compared");
}

/// Tests that vrrpd and keepalived accept the same files: our test files, keepalived's samples, and their mutations.
#[test]
fn files_and_their_mutations_are_accepted_or_rejected_as_by_keepalived() {
    let lab = Lab::new();
    let mut files = corpus::own();
    files.extend(corpus::samples());
    let mut cases: Vec<Case> = files.iter().map(Case::unchanged).collect();
    cases.extend(files.iter().flat_map(mutation::all));
    let compared = config_test::all(&lab, &cases);
    let tally = Tally::of(&cases, &compared);
    println!("{}", tally.summary());

    let differences = Differences::read(&BuildOptions::of(&lab.keepalived));
    let (threshold, mut errors) = match lab.release {
        Release::Reference => (AGREE_WITH_REFERENCE, differences.unexplained(&cases, &compared)),
        Release::Debian12 => {
            summary::list_test_under(
                "Checked only the rate of agreement, because KEEPALIVED is not version 2.4.3",
            );
            (AGREE_WITH_DEBIAN_12, Vec::new())
        }
    };
    errors.extend(config_test::crashes_and_hangs(&cases, &compared));
    assert!(errors.is_empty(), "{}\n{}", tally.summary(), errors.join("\n"));
    assert!(tally.agreed_percent() >= threshold, "{}", tally.summary());
}

mod keepalived_2_4 {
    use super::*;

    /// Other releases than 2.4.3 use another dump format.
    #[test]
    fn dumps_match_keepalived_s() {
        let lab = Lab::new();
        assert_eq!(lab.release, Release::Reference);
        let files = dump::files(corpus::own());
        let (lines, errors) = dump::compare_all(&lab, &files);
        let summary =
            format!("differential: dumps of {} files, {lines} lines, {} differ", files.len(), errors.len());
        println!("{summary}");
        assert!(errors.is_empty(), "{summary}\n{}", errors.join("\n"));
    }
}

/// Compares vrrpd's dump of virtual servers with one recorded from keepalived, so that the test needs no IPVS.
#[test]
fn virtual_servers_match_keepalived_s_recorded_dump() {
    summary::list_test_under("Ran with a recorded dump in place of keepalived");
    let (fields, errors) = dump::lvs::compare_recorded();
    println!("differential: recorded dump of virtual servers, {fields} fields, {} differ", errors.len());
    assert!(fields >= 50 && errors.is_empty(), "{fields} fields\n{}", errors.join("\n"));
}

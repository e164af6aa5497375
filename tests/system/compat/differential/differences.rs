//! Reads `differences.tsv`, the list of intended differences from keepalived 2.4.3.

use std::collections::BTreeSet;

use vrrpd_test_support::keepalived::BuildOptions;

use super::config_test::{Case, Comparison};

const TABLE: &str = include_str!("differences.tsv");

/// The IDs of the cases in which vrrpd is meant to differ from the keepalived under test.
pub(crate) struct Differences(BTreeSet<&'static str>);

impl Differences {
    /// Parses `differences.tsv`, and keeps the rows that apply to a keepalived with these `build_options`.
    pub(crate) fn read(build_options: &BuildOptions) -> Self {
        let mut ids = BTreeSet::new();
        for row in TABLE.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
            match row.split('\t').collect::<Vec<_>>()[..] {
                [_id, _reason, options] if build_options.contains_all(options.split(' ')) => {}
                [id, _reason] | [id, _reason, _] => {
                    ids.insert(id);
                }
                _ => panic!("a row of differences.tsv must have two or three columns: {row}"),
            }
        }
        Self(ids)
    }

    /// Describes each difference from keepalived that `differences.tsv` lacks, and each listed case that no
    /// longer differs.
    pub(crate) fn unexplained(&self, cases: &[Case], compared: &[Comparison]) -> Vec<String> {
        let mut errors = Vec::new();
        for (case, compared) in cases.iter().zip(compared) {
            let differs = !compared.agrees() || !compared.unknown_keywords.missed.is_empty();
            match (differs, self.0.contains(case.id.as_str())) {
                (true, false) => errors.push(compared.describe(case)),
                (false, true) => {
                    errors.push(format!("{} is listed in differences.tsv, but does not differ", case.id))
                }
                (true, true) | (false, false) => {}
            }
        }
        errors
    }
}

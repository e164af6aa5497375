//! Reads `differences.tsv`, the list of intended differences from keepalived 2.4.3.

use std::collections::BTreeMap;

use super::config_test::{Case, Comparison};

const TABLE: &str = include_str!("differences.tsv");

/// The reason for each intended difference, by case id.
pub(crate) struct Differences(BTreeMap<&'static str, &'static str>);

impl Differences {
    /// Parses `differences.tsv`. Each line has a case id, a tab and a reason.
    pub(crate) fn read() -> Self {
        let rows = TABLE.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
        Self(rows.map(|row| row.split_once('\t').unwrap_or_else(|| panic!("no reason: {row}"))).collect())
    }

    /// Describes each difference from keepalived that `differences.tsv` lacks, and each listed case that no
    /// longer differs.
    pub(crate) fn unexplained(&self, cases: &[Case], compared: &[Comparison]) -> Vec<String> {
        let mut errors = Vec::new();
        for (case, compared) in cases.iter().zip(compared) {
            let differs = !compared.agrees() || !compared.unknown_keywords.missed.is_empty();
            match (differs, self.0.contains_key(case.id.as_str())) {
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

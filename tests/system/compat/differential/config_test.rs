//! Runs `vrrpd -t` and `keepalived -t` on each test configuration, and tallies the results.

use std::path::Path;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::corpus::File;
use super::lab::{CheckResult, DIRECTORY, Lab};
use super::unknown::{self, UnknownKeywords};

/// A configuration to test: a file of the corpus, or a mutation of one.
pub(crate) struct Case {
    /// The test case's ID: that of its configuration file, plus `~` and a number for a mutated copy of the file.
    pub(crate) id: String,
    pub(crate) directory: String,
    pub(crate) text: String,
    /// Describes the edits that produced this test configuration from its original file; empty for the original.
    pub(crate) mutations: String,
}

/// The results of `vrrpd -t` and `keepalived -t` for one configuration.
pub(crate) struct Comparison {
    pub(crate) theirs: CheckResult,
    pub(crate) ours: CheckResult,
    /// Whether vrrpd reported the keywords that keepalived calls unknown.
    pub(crate) unknown_keywords: UnknownKeywords,
}

/// Totals over all tested configurations.
#[derive(Default)]
pub(crate) struct Tally {
    files: usize,
    mutations: usize,
    /// Number of configurations on which keepalived neither crashed nor hung.
    compared: usize,
    agreed: usize,
    same_status: usize,
    faulty: usize,
    named: usize,
    missed: usize,
    echoes: usize,
    /// Ids of the cases in which keepalived crashed or hung.
    crashed: Vec<String>,
}

impl Case {
    /// Creates the test case for a configuration file without mutations.
    pub(crate) fn unchanged(file: &File) -> Self {
        Self {
            id: file.id.clone(),
            directory: file.directory.clone(),
            text: file.text.clone(),
            mutations: String::new(),
        }
    }
}

impl Comparison {
    /// Returns whether vrrpd and keepalived both accept or both reject the file. If keepalived crashed, any
    /// exit status of vrrpd counts as agreement.
    pub(crate) fn agrees(&self) -> bool {
        match (self.theirs.status, self.ours.status) {
            (None, ours) => ours.is_some(),
            (Some(theirs), ours) => ours.is_some_and(|ours| (theirs == 0) == (ours == 0)),
        }
    }

    /// Describes the exit status and output of both programs, for a failure message.
    pub(crate) fn describe(&self, case: &Case) -> String {
        let status = |result: &CheckResult| {
            result.status.map_or("crashed or hung".to_owned(), |status| status.to_string())
        };
        let missed: Vec<&str> =
            self.unknown_keywords.missed.iter().map(|unknown| unknown.word.as_str()).collect();
        format!(
            "{} ({}): keepalived {}, vrrpd {}, not named {missed:?}\n  keepalived: {}\n  vrrpd: {}",
            case.id,
            case.mutations,
            status(&self.theirs),
            status(&self.ours),
            shortened(&self.theirs.text),
            shortened(&self.ours.text)
        )
    }
}

/// Runs all cases on all CPUs and returns the results in the same order.
pub(crate) fn all(lab: &Lab, cases: &[Case]) -> Vec<Comparison> {
    let next = AtomicUsize::new(0);
    let done = Mutex::new(Vec::with_capacity(cases.len()));
    let workers = std::thread::available_parallelism().map_or(2, std::num::NonZero::get);
    // These threads inherit the namespaces of the calling thread.
    std::thread::scope(|scope| {
        for _ in 0..workers {
            scope.spawn(|| {
                while let Some((index, case)) = take(&next, cases) {
                    let compared = run_case(lab, case, index);
                    done.lock().unwrap().push((index, compared));
                }
            });
        }
    });
    let mut done = done.into_inner().unwrap();
    done.sort_by_key(|(index, _)| *index);
    done.into_iter().map(|(_, compared)| compared).collect()
}

fn take<'a>(next: &AtomicUsize, cases: &'a [Case]) -> Option<(usize, &'a Case)> {
    let index = next.fetch_add(1, Ordering::Relaxed);
    cases.get(index).map(|case| (index, case))
}

fn run_case(lab: &Lab, case: &Case, index: usize) -> Comparison {
    // Use a name that no corpus file has, in the directory in which the case's includes are resolved.
    let path = format!("{DIRECTORY}/{}/case-{index}.judged", case.directory);
    std::fs::write(&path, &case.text).unwrap();
    let (theirs, ours) = (lab.keepalived(Path::new(&path)), lab.vrrpd(Path::new(&path)));
    std::fs::remove_file(&path).unwrap();
    let named = unknown::compare(&theirs.text, &ours.text, &path, &case.text);
    Comparison { theirs, ours, unknown_keywords: named }
}

/// Describes the cases in which vrrpd crashed or hung.
pub(crate) fn crashes_and_hangs(cases: &[Case], compared: &[Comparison]) -> Vec<String> {
    let pairs = cases.iter().zip(compared);
    pairs
        .filter(|(_, compared)| compared.ours.status.is_none())
        .map(|(case, compared)| compared.describe(case))
        .collect()
}

impl Tally {
    pub(crate) fn of(cases: &[Case], compared: &[Comparison]) -> Self {
        let mut tally = Self::default();
        for (case, compared) in cases.iter().zip(compared) {
            tally.count(case, compared);
        }
        tally
    }

    fn count(&mut self, case: &Case, compared: &Comparison) {
        *(if case.mutations.is_empty() { &mut self.files } else { &mut self.mutations }) += 1;
        if compared.theirs.status.is_none() {
            self.crashed.push(case.id.clone());
            return;
        }
        self.compared += 1;
        self.agreed += usize::from(compared.agrees());
        self.same_status += usize::from(compared.theirs.status == compared.ours.status);
        self.faulty += usize::from(compared.theirs.status != Some(0));
        self.named += compared.unknown_keywords.named;
        self.missed += compared.unknown_keywords.missed.len();
        self.echoes += compared.unknown_keywords.echoes;
    }

    /// Returns the percentage of configurations that vrrpd accepts or rejects as keepalived does.
    pub(crate) fn agreed_percent(&self) -> f64 {
        percent(self.agreed, self.compared)
    }

    /// Returns a one-line summary of how often vrrpd and keepalived agreed on the test configurations.
    pub(crate) fn summary(&self) -> String {
        format!(
            "differential: {} files, {} mutations, {} of them faulty for keepalived; agreed {} of {} ({:.2} %), same \
             status {:.2} %, unknown keywords named {}/{} ({} more only follow from an error that is reported once); keepalived crashed or \
             hung {}: {}",
            self.files,
            self.mutations,
            self.faulty,
            self.agreed,
            self.compared,
            self.agreed_percent(),
            percent(self.same_status, self.compared),
            self.named,
            self.named + self.missed,
            self.echoes,
            self.crashed.len(),
            self.crashed.join(" "),
        )
    }
}

fn percent(part: usize, whole: usize) -> f64 {
    let count = |number: usize| f64::from(u32::try_from(number).unwrap());
    100.0 * count(part) / count(whole.max(1))
}

fn shortened(text: &str) -> String {
    let lines: Vec<&str> = text.lines().filter(|line| !line.contains("\"no-effect")).take(6).collect();
    lines.join("\n    ")
}

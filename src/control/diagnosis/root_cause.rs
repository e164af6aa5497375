//! One cause, with its remedy and its consequences.

use std::collections::BTreeSet;

use vrrpd_proto::health::Code;

use super::relations::VerdictRemedy;
use crate::api::{Problem, Verdict, VipStatus};

/// Limit on the consequences with the same code that are shown for one cause.
const MAX_CONSEQUENCES_PER_CODE: usize = 3;
/// Limit on the affected instances and virtual servers that are named for one cause.
const MAX_AFFECTED: usize = 10;

/// A problem that no other problem accounts for, and what follows from it.
#[derive(Debug)]
pub(crate) struct RootCause<'a> {
    problem: &'a Problem,
    affects: BTreeSet<&'a str>,
    consequences: Vec<Consequence<'a>>,
    remedy: &'a str,
    alternative: Option<&'a str>,
    causes_outage: bool,
}

/// A problem, finding or verdict that is shown beneath its cause.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Consequence<'a> {
    pub(crate) code: Code,
    pub(crate) text: &'a str,
}

impl Consequence<'_> {
    /// Returns the word that introduces the consequence.
    pub(crate) fn label(self) -> &'static str {
        // The configurations may also differ in a setting that has nothing to do with the cause.
        if self.code == Code::ConfigDrift { "Related" } else { "Effect" }
    }
}

impl<'a> RootCause<'a> {
    pub(super) fn new(problem: &'a Problem) -> Self {
        Self {
            problem,
            affects: BTreeSet::new(),
            consequences: Vec::new(),
            remedy: &problem.remedy,
            alternative: None,
            causes_outage: false,
        }
    }

    pub(super) fn add_affected(&mut self, name: &'a str) {
        self.affects.insert(name);
    }

    /// Lists a consequence, unless enough others have its code. Returns whether it is listed now.
    pub(super) fn add_consequence(&mut self, code: Code, text: &'a str) -> bool {
        let text = if text == self.problem.cause { code.title() } else { text };
        let consequence = Consequence { code, text };
        if self.consequences.contains(&consequence) {
            return true;
        }
        if self.consequences.iter().filter(|other| other.code == code).count() == MAX_CONSEQUENCES_PER_CODE {
            return false;
        }
        self.consequences.push(consequence);
        true
    }

    /// Records that this cause accounts for the verdict on `vip`. Returns the verdict's remedy if that must still be
    /// shown, as when it names another instance than the remedy that is already here.
    pub(super) fn add_verdict(&mut self, vip: &'a VipStatus, treatment: VerdictRemedy) -> Option<&'a str> {
        let is_first = !self.causes_outage;
        self.causes_outage |= vip.severity == Verdict::Critical;

        let remedy = vip.remedy.as_deref()?;
        match treatment {
            VerdictRemedy::Dropped => {}
            VerdictRemedy::Alternative if is_first => self.alternative = Some(remedy),
            VerdictRemedy::Preferred if is_first => self.remedy = remedy,
            _ if self.alternative == Some(remedy) || self.remedy == remedy => {}
            _ => return Some(remedy),
        }
        None
    }

    /// Replaces the remedy with a reference to that of the preceding cause.
    pub(super) fn refer_to_previous_remedy(&mut self) {
        self.remedy = "The same as above.";
    }

    pub(super) fn causes_outage(&self) -> bool {
        self.causes_outage
    }

    /// Returns the severity to show. A warning that has led to an outage is critical.
    pub(crate) fn severity(&self) -> Verdict {
        if self.causes_outage { Verdict::Critical } else { self.problem.severity.into() }
    }

    pub(crate) fn problem(&self) -> &'a Problem {
        self.problem
    }

    pub(crate) fn consequences(&self) -> &[Consequence<'a>] {
        &self.consequences
    }

    pub(crate) fn remedy(&self) -> &'a str {
        self.remedy
    }

    /// Returns another way to end the outage.
    pub(crate) fn alternative(&self) -> Option<&'a str> {
        self.alternative
    }

    /// Names what the cause affects, unless that is only its own object or the whole node.
    pub(crate) fn affected(&self) -> Option<String> {
        if self.affects.iter().all(|name| *name == self.problem.object.name) {
            return None;
        }

        let named: Vec<&str> = self.affects.iter().copied().take(MAX_AFFECTED).collect();
        match self.affects.len() - named.len() {
            0 => Some(named.join(", ")),
            more => Some(format!("{} and {more} more", named.join(", "))),
        }
    }
}

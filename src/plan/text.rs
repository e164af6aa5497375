//! Formats a plan for the terminal.

use std::fmt::{self, Display};

use super::report::{Change, ChangeAction, ImpactKind, Plan};

/// Number of entries of each list that a summary shows.
const SUMMARY_ENTRIES: usize = 8;

impl Plan {
    /// Formats everything except the rejection. Each section ends with an empty line.
    pub fn full_text(&self) -> String {
        self.text(usize::MAX)
    }

    /// Like [`Self::full_text`], with shortened lists.
    pub fn summary(&self) -> String {
        self.text(SUMMARY_ENTRIES)
    }

    /// Appends the most serious warning to `result`, the last line of a reply, which may be all that an operator reads.
    pub fn with_consequence(&self, result: &str) -> String {
        // Failing probes are listed first, but their effect on clients matters more.
        let outage = self
            .impacts
            .iter()
            .find(|impact| matches!(impact.kind, ImpactKind::SplitBrain | ImpactKind::Interruption));
        let Some(worst) = outage.or(self.impacts.first()) else { return result.to_owned() };

        match self.impacts.len() {
            1 => format!("{result}, with a warning: {}", worst.message),
            count => format!("{result}, with {count} warnings. The most serious: {}", worst.message),
        }
    }

    fn text(&self, limit: usize) -> String {
        let count = |action| self.changes.iter().filter(|change| change.action == action).count();
        let [added, changed, removed] =
            [ChangeAction::Add, ChangeAction::Change, ChangeAction::Remove].map(count);
        let changes = format!("Plan: {added} to add, {changed} to change, {removed} to remove");
        let steps = self.procedure.iter().enumerate().map(|(index, step)| format!("{}. {step}", index + 1));
        [
            section(&changes, self.changes.iter(), limit),
            section("Warnings:", self.impacts.iter().map(|impact| &impact.message), limit),
            section("Compared with the other nodes:", self.disagreements.iter(), limit),
            section("Needs a restart of vrrpd to take effect:", self.needs_restart.iter(), limit),
            section("Safe order:", steps, limit),
        ]
        .concat()
    }
}

fn section(title: &str, entries: impl ExactSizeIterator<Item = impl Display>, limit: usize) -> String {
    let more = entries.len().saturating_sub(limit);
    let lines: String = entries.take(limit).map(|entry| format!("  {entry}\n")).collect();
    match more {
        _ if lines.is_empty() => lines,
        0 => format!("{title}\n{lines}\n"),
        _ => format!("{title}\n{lines}  and {more} more\n\n"),
    }
}

impl Change {
    /// Names the object in a sentence, such as `VIP 192.0.2.1/24 of web`.
    pub(super) fn object(&self) -> String {
        let kind = self.kind.replace('_', " ").replace("vip", "VIP").replace("bfd", "BFD");
        match &self.parent {
            Some(parent) => format!("{kind} {} of {parent}", self.name),
            None => format!("{kind} {}", self.name),
        }
    }
}

impl Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let action = match self.action {
            ChangeAction::Add => "+ add",
            ChangeAction::Remove => "- remove",
            ChangeAction::Change => "~ change",
        };
        write!(f, "{action} {}", self.object())?;
        if self.settings.is_empty() { Ok(()) } else { write!(f, ": {}", self.settings.join(", ")) }
    }
}

//! Typed access to the keyword and arguments of one configuration statement, with error reporting.

use std::iter::Peekable;
use std::net::IpAddr;
use std::slice::Iter;
use std::str::FromStr;
use std::time::Duration;

use vrrpd_model::config::{Account, Command};
use vrrpd_model::units::IfName;

use super::number::{decimal, integer, leading_integer};
use super::script::command;
use crate::context::Context;
use crate::draft::Located;
use crate::enforcement::Enforcement;
use crate::problem_kind::ProblemKind;
use crate::text::{Position, Word};
use crate::tree::Statement;

/// The error that causes a configuration line to be ignored, with its position.
#[derive(Debug)]
pub(super) struct Rejected {
    pub(super) position: Position,
    pub(super) problem: ProblemKind,
}

impl Rejected {
    fn at(position: Position, problem: ProblemKind) -> Self {
        Self { position, problem }
    }

    /// Creates the error for a second occurrence of an option that may appear only once.
    pub(super) fn repeated(position: Position, option: &str) -> Self {
        Self::at(position, ProblemKind::Repeated { keyword: option.to_owned() })
    }

    pub(super) fn listed_twice(kind: &'static str, word: &Word) -> Self {
        Self::at(word.position, ProblemKind::ListedTwice { kind, name: word.to_string() })
    }

    /// Creates the error for a missing argument that makes keepalived exit.
    pub(super) fn missing_word(position: Position, keyword: &str, what: &'static str) -> Self {
        Self::at(position, ProblemKind::MissingWord { keyword: keyword.to_owned(), what, early: false })
    }
}

/// `u32::MAX` as an `i64`, for range checks.
pub(super) const U32: i64 = 4_294_967_295;
/// `i32::MAX` as an `i64`, for range checks.
pub(super) const I32: i64 = 2_147_483_647;

/// The result of parsing one configuration line.
pub(super) type LineResult = Result<(), Rejected>;

/// A statement or block entry that is being parsed.
pub(super) struct Line<'l, 'c> {
    statement: &'l Statement,
    /// The statement's keyword. For an entry of a list block, such as one VIP in `virtual_ipaddress`, this is
    /// the keyword of that block.
    pub(super) keyword: &'static str,
    pub(super) context: &'l mut Context<'c>,
}

impl<'l, 'c> Line<'l, 'c> {
    pub(super) fn new(statement: &'l Statement, keyword: &'static str, context: &'l mut Context<'c>) -> Self {
        Self { statement, keyword, context }
    }

    /// Returns all words of the line, including the keyword.
    pub(super) fn all(&self) -> &'l [Word] {
        &self.statement.words
    }

    /// Returns the words after the keyword.
    pub(super) fn arguments(&self) -> &'l [Word] {
        self.statement.words.get(1..).unwrap_or_default()
    }

    /// Returns the first argument, or an error if there is none.
    pub(super) fn first(&self) -> Result<&'l Word, Rejected> {
        self.arguments().first().ok_or_else(|| self.missing("a value"))
    }

    pub(super) fn position(&self) -> Position {
        self.statement.position()
    }

    /// Reports a problem without rejecting the line.
    pub(super) fn report(&mut self, position: Position, problem: ProblemKind) {
        self.report_with(Enforcement::of(&problem), position, problem);
    }

    /// Like [`Self::report`], for a problem that is not enforced as its kind usually is.
    pub(super) fn report_with(&mut self, enforcement: Enforcement, position: Position, problem: ProblemKind) {
        self.context.problems.add_for_keyword(position, problem, self.keyword, enforcement);
    }

    pub(super) fn reject(&mut self, rejected: Rejected) {
        self.report(rejected.position, rejected.problem);
    }

    /// Like [`Self::reject`], if the node works as intended without the line.
    pub(super) fn tolerate(&mut self, rejected: Rejected) {
        self.report_with(Enforcement::RejectsReload, rejected.position, rejected.problem);
    }

    /// Runs `parser` on the line and reports the error that it returns, if any.
    pub(super) fn parse(&mut self, parser: impl FnOnce(&mut Self) -> LineResult) {
        if let Err(rejected) = parser(self) {
            self.reject(rejected);
        }
    }

    pub(super) fn missing(&self, what: &'static str) -> Rejected {
        Rejected::at(self.position(), ProblemKind::Incomplete { keyword: self.keyword.to_owned(), what })
    }

    /// Creates the error for a line that is ignored for the reason `what`.
    pub(super) fn ignored(&self, position: Position, what: impl Into<String>) -> Rejected {
        Rejected::at(position, ProblemKind::Adjusted { keyword: self.keyword, what: what.into() })
    }

    /// Reports a warning about the line's keyword that does not make the configuration test (`-t`) fail.
    pub(super) fn warn(&mut self, position: Position, what: impl Into<String>) {
        self.context.warn(position, self.keyword, what);
    }

    /// Reports that an argument is changed or ignored.
    pub(super) fn adjusted(&mut self, position: Position, what: impl Into<String>) {
        self.report(position, ProblemKind::Adjusted { keyword: self.keyword, what: what.into() });
    }

    /// Like [`Self::adjusted`], with [`Enforcement::RejectsReload`].
    pub(super) fn adjusted_rejecting_reload(&mut self, position: Position, what: impl Into<String>) {
        let problem = ProblemKind::Adjusted { keyword: self.keyword, what: what.into() };
        self.report_with(Enforcement::RejectsReload, position, problem);
    }

    /// Like [`Self::adjusted`], with [`Enforcement::WarnOnly`].
    pub(super) fn adjusted_with_warning(&mut self, position: Position, what: impl Into<String>) {
        self.context.adjusted_with_warning(position, self.keyword, what);
    }

    /// Warns about a part of the line that is ignored without changing the behaviour.
    pub(super) fn redundant(&mut self, position: Position, what: impl Into<String>) {
        self.report(position, ProblemKind::Redundant { keyword: self.keyword, what: what.into() });
    }

    pub(super) fn unknown_option(&self, word: &Word) -> Rejected {
        let problem = ProblemKind::UnknownOption { keyword: self.keyword.to_owned(), word: word.to_string() };
        Rejected { position: word.position, problem }
    }

    /// Rejects the line if it has more than `count` arguments.
    pub(super) fn at_most(&self, count: usize) -> LineResult {
        match self.arguments().get(count) {
            Some(word) => Err(self.surplus(word)),
            None => Ok(()),
        }
    }

    pub(super) fn surplus(&self, word: &Word) -> Rejected {
        let problem = ProblemKind::SurplusWord { keyword: self.keyword.to_owned(), word: word.to_string() };
        Rejected { position: word.position, problem }
    }

    /// Parses the first argument as an integer in `low..=high`. As in keepalived, `3;` yields 3 and the
    /// trailing text is reported.
    pub(super) fn number<T: TryFrom<i64>>(&mut self, low: i64, high: i64) -> Result<T, Rejected> {
        let word = self.first()?;
        let value = leading_integer(word).filter(|value| (low..=high).contains(value));
        let Some(value) = value.and_then(|value| T::try_from(value).ok()) else {
            return number(word, low, high);
        };
        let (want, found) = (format!("{low} to {high}"), word.to_string());
        let instead = "the leading number is used";
        // Any other suffix may be a mistyped digit, or a unit that is not applied.
        let suffix = word.trim_start_matches(|c: char| c == '-' || c.is_ascii_digit());
        let enforcement = if matches!(suffix, ";" | "," | "s") {
            Enforcement::RejectsReload
        } else {
            Enforcement::FailsCheckAndReload
        };
        self.report_with(enforcement, word.position, ProblemKind::Expected { want, found, instead });
        Ok(value)
    }

    /// Parses the first argument as an integer up to `high`. A 0 is reported and replaced with 1, as in
    /// keepalived.
    pub(super) fn number_from_one(&mut self, high: i64) -> Result<u32, Rejected> {
        let word = self.first()?;
        let value: u32 = self.number(0, high)?;
        if value == 0 {
            self.adjusted_rejecting_reload(word.position, "must be at least 1; 1 is used instead of 0");
        }
        Ok(value.max(1))
    }

    /// Parses the first argument as seconds with up to `places` decimals. `low` and `high` are in
    /// microseconds.
    pub(super) fn seconds(&mut self, places: u32, low: i64, high: i64) -> Result<Duration, Rejected> {
        let word = self.first()?;
        self.seconds_of(word, places, low, high)
    }

    pub(super) fn seconds_of(
        &mut self,
        word: &Word,
        places: u32,
        low: i64,
        high: i64,
    ) -> Result<Duration, Rejected> {
        let want = || format!("{} to {} seconds", plain_seconds(low), plain_seconds(high));
        let read = decimal(word, places).filter(|read| (low..=high).contains(&read.micros));
        let read = read.ok_or_else(|| expected(word, want()))?;
        if read.rounded {
            self.adjusted_with_warning(
                word.position,
                format!("has more than {places} decimal places; the value is rounded"),
            );
        }
        Ok(Duration::from_micros(read.micros.unsigned_abs()))
    }

    /// Returns the value that `choices` has for the first argument. `want` describes the valid arguments.
    pub(super) fn choice<T: Copy>(&self, choices: &[(&str, T)], want: &str) -> Result<T, Rejected> {
        let word = self.first()?;
        let chosen = choices.iter().find(|(name, _)| *name == &**word);
        chosen.map(|(_, value)| *value).ok_or_else(|| expected(word, want))
    }

    /// Parses `true`, `on`, `yes`, `false`, `off` or `no`. A missing argument means true.
    pub(super) fn boolean(&self) -> Result<bool, Rejected> {
        match self.arguments().first() {
            None => Ok(true),
            Some(word) => match &**word {
                "true" | "on" | "yes" => Ok(true),
                "false" | "off" | "no" => Ok(false),
                _ => Err(expected(word, "true, on, yes, false, off or no")),
            },
        }
    }

    /// Parses an interface name and reports it if the host does not have it.
    pub(super) fn interface(&mut self, word: &Word) -> Result<IfName, Rejected> {
        let name = interface_name(word)?;
        self.context.check_interface(&name, word.position);
        Ok(name)
    }

    /// Parses the rest of the line as command, user and group.
    pub(super) fn command(&self) -> Result<Option<Command>, Rejected> {
        command(self.rest()).map_err(|_| expected(self.rest(), "a command with balanced quotes"))
    }

    /// Parses the command of a script. Returns `None` if it is empty or the user does not exist.
    pub(super) fn script(&mut self) -> Result<Option<Located<Command>>, Rejected> {
        let rest = &self.statement.rest;
        if rest.is_empty() {
            return Ok(None);
        }
        // As everywhere else, a double quote is significant even after a backslash.
        if rest.matches('"').count() % 2 == 1 {
            return Err(Rejected { position: rest.position, problem: ProblemKind::UnclosedQuote });
        }
        let Some(made) = self.command()? else {
            // A template writes `""` for a script that is not set.
            self.tolerate(self.missing("a script"));
            return Ok(None);
        };
        if let Some(account) = &made.account
            && !self.context.host.account(&account.user, account.group.as_deref())
        {
            let why = format!("runs as {}, which does not exist", account_name(account));
            let path = made.argv.first().cloned().unwrap_or_default();
            let noted = !matches!(self.keyword, "startup_script" | "shutdown_script");
            self.report(rest.position, ProblemKind::Script { path, why, noted });
            return Ok(None);
        }
        Ok(Some(Located::new(made, rest.position)))
    }

    /// Whether a weight is followed by `reverse`.
    pub(super) fn reverse(&self) -> Result<bool, Rejected> {
        match self.arguments().get(1) {
            None => Ok(false),
            Some(word) if &**word == "reverse" => Ok(true),
            Some(word) => Err(self.unknown_option(word)),
        }
    }

    /// Parses `<user> [<group>]`. If the account does not exist, the error message says that `what` (such as
    /// "the script is") is disabled.
    pub(super) fn account(&self, what: &'static str) -> Result<Account, Rejected> {
        let user = self.first()?;
        let group = self.arguments().get(1).map(|word| word.to_string());
        let account = Account { user: user.to_string(), group };
        if self.context.host.account(&account.user, account.group.as_deref()) {
            return Ok(account);
        }
        let problem = ProblemKind::UnknownUser { keyword: self.keyword, who: account_name(&account), what };
        Err(Rejected { position: user.position, problem })
    }

    /// Returns the only argument, or an error if there is not exactly one.
    pub(super) fn only(&self) -> Result<&'l Word, Rejected> {
        self.at_most(1)?;
        self.first()
    }

    /// Whether a `{` follows the arguments.
    pub(super) fn has_block(&self) -> bool {
        self.statement.block.is_some()
    }

    /// Returns the unparsed text after the keyword.
    pub(super) fn rest(&self) -> &'l Word {
        &self.statement.rest
    }
}

/// Describes an account for error messages.
pub(super) fn account_name(account: &Account) -> String {
    match &account.group {
        Some(group) => format!("user `{}` or group `{group}`", account.user),
        None => format!("user `{}`", account.user),
    }
}

/// Creates the error for an invalid argument. `want` describes the valid values.
pub(super) fn expected(word: &Word, want: impl Into<String>) -> Rejected {
    let problem = ProblemKind::Expected { want: want.into(), found: word.to_string(), instead: "" };
    Rejected { position: word.position, problem }
}

/// Parses an integer in `low..=high`.
pub(super) fn number<T: TryFrom<i64>>(word: &Word, low: i64, high: i64) -> Result<T, Rejected> {
    let value =
        integer(word).filter(|value| (low..=high).contains(value)).and_then(|value| T::try_from(value).ok());
    value.ok_or_else(|| expected(word, format!("{low} to {high}")))
}

pub(super) fn interface_name(word: &Word) -> Result<IfName, Rejected> {
    IfName::new(word).ok_or_else(|| expected(word, "an interface name of 1 to 15 characters"))
}

pub(super) fn address(word: &Word) -> Result<IpAddr, Rejected> {
    IpAddr::from_str(word).map_err(|_| expected(word, "an IP address"))
}

/// Parses an IP address, ignoring a prefix length or range end as keepalived does.
pub(super) fn plain_address(word: &Word) -> Result<IpAddr, Rejected> {
    let end = word.find(['/', '-']).unwrap_or(word.len());
    IpAddr::from_str(word.get(..end).unwrap_or_default()).map_err(|_| expected(word, "an IP address"))
}

fn plain_seconds(micros: i64) -> String {
    let (whole, part) = (micros / 1_000_000, micros % 1_000_000);
    if part == 0 { whole.to_string() } else { format!("{whole}.{part:06}").trim_end_matches('0').to_owned() }
}

/// Warns about a list block without entries.
pub(super) fn warn_if_empty(keyword: &'static str, statement: &Statement, context: &mut Context<'_>) {
    if statement.children().is_empty() {
        let what = "is empty".to_owned();
        context.problems.add(statement.position(), ProblemKind::Doubtful { keyword, what });
    }
}

/// Returns the name of a block, or reports that it does not have exactly one.
pub(super) fn only_name(
    keyword: &'static str,
    statement: &Statement,
    context: &mut Context<'_>,
) -> Option<Located<String>> {
    let Some(name) = statement.words.get(1) else {
        let (keyword, what) = (keyword.to_owned(), "a name");
        context.problems.add(statement.position(), ProblemKind::Incomplete { keyword, what });
        return None;
    };
    if let Some(surplus) = statement.words.get(2) {
        let problem = ProblemKind::SurplusWord { keyword: keyword.to_owned(), word: surplus.to_string() };
        context.problems.add(surplus.position, problem);
        return None;
    }
    Some(Located::new(name.to_string(), name.position))
}

/// The words of a line that have not been read yet.
pub(super) struct Words<'l> {
    rest: Peekable<Iter<'l, Word>>,
}

impl<'l> Words<'l> {
    pub(super) fn new(words: &'l [Word]) -> Self {
        Self { rest: words.iter().peekable() }
    }

    pub(super) fn next(&mut self) -> Option<&'l Word> {
        self.rest.next()
    }

    pub(super) fn next_if(&mut self, accepts: impl FnOnce(&str) -> bool) -> Option<&'l Word> {
        self.rest.next_if(|word| accepts(word))
    }

    /// Returns the value after `option`. A missing value is fatal, as in keepalived.
    pub(super) fn value(&mut self, option: &Word) -> Result<&'l Word, Rejected> {
        self.rest.next().ok_or_else(|| Rejected::missing_word(option.position, option, "a value"))
    }

    /// Returns the next word. If it is missing, the line is rejected.
    pub(super) fn needed(&mut self, what: &'static str, line: &Line<'_, '_>) -> Result<&'l Word, Rejected> {
        self.rest.next().ok_or_else(|| line.missing(what))
    }
}

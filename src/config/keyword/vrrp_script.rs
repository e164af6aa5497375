//! The `vrrp_script` block: a periodic health check that instances can track.

use std::num::NonZeroU32;
use std::time::Duration;

use vrrpd_model::config::{Account, Command, Probe, Test, VrrpScript};
use vrrpd_model::units::Weight;

use super::line::{I32, Line, LineResult, Rejected, expected, number};
use super::number::integer;
use super::table::{Keyword, Table};
use super::{check_command, probe};
use crate::context::Context;
use crate::draft::Seen;
use crate::source::KEEPALIVED_MAX_LINE;
use crate::text::Word;
use crate::tree::Statement;

type Row = Keyword<ScriptDraft>;

/// Largest weight that does not overflow a priority.
const MAX_WEIGHT: i64 = 253;
/// Maximum `interval` and `timeout` of a `vrrp_script`, in microseconds.
const MAX_MICROS: i64 = 4_294_000_000;

pub(super) static VRRP_SCRIPT: Table<ScriptDraft> = Table::new(
    "vrrp_script",
    &[
        Row::check_command("script", script).bare_is_allowed(),
        // Free text only follows a URL, and `Disclosure` hides the values of every line that has one.
        Row::words("probe", probe::USAGE, |d, l| {
            d.probes.get_or_insert_default().push(probe::parse(l)?);
            Ok(())
        })
        .quotable()
        .bare_is_allowed(),
        Row::seconds("interval", period, |d, time| d.interval = Some(time)),
        Row::seconds("timeout", period, |d, time| d.timeout = Some(time)),
        Row::words("weight", "<-253..253> [reverse]", weight),
        Row::words("rise", "<number>", |d, l| {
            d.rise = None;
            d.rise = count(l)?;
            Ok(())
        }),
        Row::words("fall", "<number>", |d, l| {
            d.fall = None;
            d.fall = count(l)?;
            Ok(())
        }),
        Row::words("user", "<user> [<group>]", user),
        Row::flag("init_fail", |d| d.init_fail = true),
        Row::boolean("selects_role", |d, yes| d.selects_role = yes),
    ],
);

/// A `vrrp_script` block that is being parsed.
#[derive(Debug, Default)]
pub(super) struct ScriptDraft {
    test: Option<Test>,
    /// The valid `probe` lines. `None` if the block has no such line, valid or not.
    probes: Option<Vec<Probe>>,
    /// Whether the block has a `script` that only keepalived runs, because there is also a `probe`.
    has_fallback_script: bool,
    interval: Option<Duration>,
    timeout: Option<Duration>,
    weight: Weight,
    reverse: bool,
    rise: Option<NonZeroU32>,
    fall: Option<NonZeroU32>,
    account: Option<Account>,
    unknown_user: bool,
    init_fail: bool,
    selects_role: bool,
    has_shell_syntax: bool,
    /// Whether the `script` line is too long for keepalived, which then drops the health check.
    is_too_long: bool,
}

impl ScriptDraft {
    /// Parses the block that `statement` opens.
    pub(super) fn parse(statement: &Statement, context: &mut Context<'_>) -> Self {
        let lines = statement.children();
        let has_probe = lines.iter().any(|line| line.keyword() == "probe");
        let mut draft = Self { probes: has_probe.then(Vec::new), ..Self::default() };
        let mut seen = Seen::default();
        for line in lines {
            match line.keyword() {
                // With a probe these lines are only for keepalived, and their program and user need not exist here.
                "script" if has_probe => draft.has_fallback_script |= !line.rest.is_empty(),
                "user" if has_probe => {}
                _ => VRRP_SCRIPT.statement(line, &mut draft, &mut seen, context),
            }
        }
        if let (true, Some(Test::Run(command))) = (draft.has_shell_syntax, &draft.test) {
            context.defined.shell_commands.insert(command.argv.clone());
        }
        draft
    }

    /// Whether the block has a `probe` or a valid `script`.
    pub(super) fn has_test(&self) -> bool {
        self.probes.is_some() || self.test.is_some()
    }

    /// Whether the block has a `probe` but no `script`.
    pub(super) fn has_only_probes(&self) -> bool {
        self.probes.is_some() && !self.has_fallback_script
    }

    pub(super) fn selects_role(&self) -> bool {
        self.selects_role
    }

    /// Builds the script. Returns `None` if it has no command or its user does not exist.
    pub(super) fn finish(self, name: String) -> Option<VrrpScript> {
        const DEFAULT_INTERVAL: Duration = Duration::from_secs(1);
        let Self {
            test,
            probes,
            interval,
            timeout,
            weight,
            reverse,
            rise,
            fall,
            account,
            unknown_user,
            init_fail,
            is_too_long,
            has_fallback_script: _,
            has_shell_syntax: _,
            selects_role: _,
        } = self;
        let test = match probes.map(Test::Probes).or(test)? {
            Test::Run(command) => Test::Run(Command { account, ..command }),
            other => other,
        };
        if unknown_user {
            return None;
        }
        let interval = interval.unwrap_or(DEFAULT_INTERVAL);
        Some(VrrpScript {
            name,
            test,
            interval,
            timeout,
            weight,
            reverse,
            rise: rise.unwrap_or(NonZeroU32::MIN),
            fall: fall.unwrap_or(NonZeroU32::MIN),
            init_fail,
            unproven: is_too_long,
        })
    }
}

/// Parses the `script` keyword.
fn script(draft: &mut ScriptDraft, line: &mut Line<'_, '_>) -> LineResult {
    let Some(made) = line.command()? else {
        line.warn(line.position(), "needs a command; the line is ignored");
        return Ok(());
    };
    draft.has_shell_syntax = check_command::examine(line);
    let file = line.first()?.strip_prefix('<').map(str::trim);
    draft.is_too_long = line.rest().len() > KEEPALIVED_MAX_LINE;
    draft.test = Some(match file {
        Some(path) => Test::Readable(path.to_owned()),
        None => Test::Run(made),
    });
    Ok(())
}

fn period(line: &mut Line<'_, '_>) -> Result<Duration, Rejected> {
    const FALLBACK: Duration = Duration::from_secs(1);
    // keepalived 2.2 applies `5s` and `5;`. With the default of 1 s instead, a slow check would fail on every node.
    if line.first()?.strip_suffix(['s', ';']).and_then(integer).is_some() {
        return line.number(1, MAX_MICROS / 1_000_000).map(Duration::from_secs);
    }
    let period = line.seconds(3, 0, MAX_MICROS)?;
    if period.is_zero() {
        line.adjusted_rejecting_reload(line.first()?.position, "must be greater than 0; 1 second is used");
        return Ok(FALLBACK);
    }
    Ok(period)
}

fn count(line: &Line<'_, '_>) -> Result<Option<NonZeroU32>, Rejected> {
    number(line.first()?, 1, I32).map(NonZeroU32::new)
}

fn weight(draft: &mut ScriptDraft, line: &mut Line<'_, '_>) -> LineResult {
    let word = line.first()?;
    draft.weight = checked_weight(word, line)?;
    draft.reverse = false;
    draft.reverse = line.reverse()?;
    Ok(())
}

/// Parses a weight and clamps it to the valid range. keepalived uses an out-of-range weight unchanged.
fn checked_weight(word: &Word, line: &mut Line<'_, '_>) -> Result<Weight, Rejected> {
    let value = integer(word).ok_or_else(|| expected(word, "-253 to 253"))?;
    let limited = value.clamp(-MAX_WEIGHT, MAX_WEIGHT);
    if limited != value {
        let what = format!("must be -253 to 253; {limited} is used instead of {value}");
        line.adjusted_rejecting_reload(word.position, what);
    }
    Ok(i16::try_from(limited).ok().and_then(Weight::new).unwrap_or_default())
}

fn user(draft: &mut ScriptDraft, line: &mut Line<'_, '_>) -> LineResult {
    line.first()?;
    draft.account = Some(line.account("the script is").inspect_err(|_| draft.unknown_user = true)?);
    Ok(())
}

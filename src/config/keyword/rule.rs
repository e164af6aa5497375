//! Parses the entries of `virtual_rules` and `static_rules`, which use the syntax of `ip rule`.

use vrrpd_model::config::{Prefix, Route, Rule, RuleAction};
use vrrpd_model::units::Family;

use super::iproute::{GROUPS, TABLES, TOS, c_number, named, named_byte, realms};
use super::line::{I32, Line, LineResult, Rejected, U32, Words, expected, number};
use super::route::{FOREIGN_PROTOCOL, RouteFamily, mixed, track_group, without_interface};
use crate::draft::{Draft, InstanceDraft, Located};
use crate::text::{Position, Word};

/// The kernel's numbers of the rule actions, which keepalived accepts in place of their names.
const FR_ACT_BLACKHOLE: i128 = 6;
const FR_ACT_UNREACHABLE: i128 = 7;
const FR_ACT_PROHIBIT: i128 = 8;

/// A routing rule that is being parsed.
struct RuleLine {
    /// The routing rule as parsed so far. Its family, priority and action are placeholders until the line is complete.
    model: Rule,
    family: RouteFamily,
    preference: Option<u32>,
    action: Option<RuleAction>,
    /// Position of a `suppress_*` or `realms` option, which requires a table lookup.
    table_option: Option<Position>,
    /// Source position of the routing rule's `protocol` option, if it names a protocol other than keepalived's.
    foreign_protocol: Option<Position>,
    track_group: Option<Located<String>>,
}

/// Parses an entry of `virtual_rules`.
pub(super) fn virtual_rule(draft: &mut InstanceDraft, line: &mut Line<'_, '_>) -> LineResult {
    let (rule, _) = rule(line, false)?;
    draft.rules.push(rule);
    Ok(())
}

/// Parses an entry of `static_rules`, which may name a `track_group`.
pub(super) fn static_rule(draft: &mut Draft, line: &mut Line<'_, '_>) -> LineResult {
    let (rule, group) = rule(line, true)?;
    draft.statics.add_to_track_group(group, rule.incoming.as_ref());
    draft.statics.rules.push(rule);
    Ok(())
}

fn rule(line: &mut Line<'_, '_>, of_static: bool) -> Result<(Rule, Option<Located<String>>), Rejected> {
    let after_family = after_family(line, of_static);
    RuleLine::parse(line, of_static, after_family)?.finish(line)
}

/// What happens to the word after the option `inet` or `inet6`.
#[derive(Clone, Copy, PartialEq, Eq)]
enum AfterFamily {
    /// It is the next option, as in `ip rule` and in keepalived after 2.4.3.
    Parsed,
    /// It is skipped, as in keepalived up to 2.4.3.
    Skipped,
}

/// Chooses [`AfterFamily::Skipped`] for a rule that works that way, so that it keeps its meaning.
fn after_family(line: &mut Line<'_, '_>, of_static: bool) -> AfterFamily {
    let words = line.all();
    let Some(index) = words.iter().position(|word| matches!(&**word, "inet" | "inet6")) else {
        return AfterFamily::Parsed;
    };
    let [family, next, rest @ ..] = &words[index..] else { return AfterFamily::Parsed };
    let Some(skipping) = try_parse(line, of_static, AfterFamily::Skipped) else { return AfterFamily::Parsed };
    let Some(parsing) = try_parse(line, of_static, AfterFamily::Parsed) else { return AfterFamily::Skipped };

    // Without `table`, the 7 of `inet6 table 7` would be the number of the action `unreachable`.
    if rest.first().is_some_and(|value| c_number(value).is_some()) {
        return AfterFamily::Parsed;
    }
    if skipping != parsing {
        let what = format!(
            "entry ignores the word after `{0}`, as keepalived 2.4.3 does; put `{0}` at the end of the line",
            &**family
        );
        line.warn(next.position, what);
    }
    AfterFamily::Skipped
}

/// Parses a rule without reporting problems. Returns `None` if it has an invalid option or no action.
fn try_parse(line: &mut Line<'_, '_>, of_static: bool, after_family: AfterFamily) -> Option<Rule> {
    let reported = std::mem::take(line.context.problems);
    let result = RuleLine::parse(line, of_static, after_family);
    *line.context.problems = reported;

    let rule = result.ok()?;
    Some(Rule { action: rule.action?, ..rule.model })
}

impl RuleLine {
    fn parse(line: &mut Line<'_, '_>, of_static: bool, after_family: AfterFamily) -> Result<Self, Rejected> {
        let mut rule = Self {
            model: Rule::plain(Family::V4, 0, RuleAction::Nop),
            family: RouteFamily::default(),
            preference: None,
            action: None,
            table_option: None,
            foreign_protocol: None,
            track_group: None,
        };
        let mut words = Words::new(line.all());
        while let Some(word) = words.next() {
            match &**word {
                "track_group" if of_static => track_group(&mut rule.track_group, word, &mut words, line)?,
                "inet" | "inet6" => {
                    rule.family.require(if &**word == "inet" { Family::V4 } else { Family::V6 }, word)?;
                    if after_family == AfterFamily::Skipped {
                        words.next();
                    }
                }
                _ => rule.option(word, &mut words, line)?,
            }
        }
        Ok(rule)
    }

    fn option(&mut self, word: &Word, words: &mut Words<'_>, line: &mut Line<'_, '_>) -> LineResult {
        match &**word {
            "from" => self.model.from = self.selector(words.value(word)?, line)?,
            "to" => self.model.to = self.selector(words.value(word)?, line)?,
            "not" => self.model.invert = true,
            "preference" | "order" | "priority" => self.preference = Some(preference(words.value(word)?)?),
            "tos" | "dsfield" => self.model.tos = named_byte(words.value(word)?, &TOS, line)?,
            "fwmark" => (self.model.mark, self.model.mask) = fwmark(words.value(word)?)?,
            "realms" => {
                let value = words.value(word)?;
                self.family.require(Family::V4, word)?;
                self.model.realms = Some(realms(value, line)?);
                self.table_option = Some(word.position);
            }
            "suppress_prefixlength" | "sup_pl" => {
                self.model.suppress_prefix_length = Some(number(words.value(word)?, 0, I32)?);
                self.table_option = Some(word.position);
            }
            "suppress_ifgroup" | "sup_group" => {
                self.model.suppress_group = Some(named(words.value(word)?, &GROUPS, line)?);
                self.table_option = Some(word.position);
            }
            "dev" | "iif" => self.model.incoming = Some(line.interface(words.value(word)?)?),
            "oif" => self.model.outgoing = Some(line.interface(words.value(word)?)?),
            "tunnel-id" => {
                let value = words.value(word)?;
                let id = value.parse().map_err(|_| expected(value, "a tunnel key of up to 64 bits"))?;
                self.model.tunnel_id = Some(id);
            }
            "uidrange" => self.model.users = Some(range(words.value(word)?)?),
            "sport" => self.model.source_ports = Some(port_range(words.value(word)?)?),
            "dport" => self.model.destination_ports = Some(port_range(words.value(word)?)?),
            "protocol" => {
                let value = words.value(word)?;
                self.model.protocol = number(value, 0, 255)?;
                self.foreign_protocol = (self.model.protocol != Route::KEEPALIVED).then_some(value.position);
            }
            "ipproto" => {
                let value = words.value(word)?;
                self.model.ip_protocol = ip_protocol(value, line).or(self.model.ip_protocol);
            }
            "no_track" => self.model.no_track = true,
            "type" => return self.action(words.value(word)?, words, line),
            _ => return self.action(word, words, line),
        }
        Ok(())
    }

    /// Parses the rule's action.
    fn action(&mut self, word: &Word, words: &mut Words<'_>, line: &Line<'_, '_>) -> LineResult {
        let action = match &**word {
            "table" | "lookup" => {
                let value = words.value(word)?;
                match named(value, &TABLES, line)? {
                    0 => return Err(expected(value, "a table other than 0")),
                    table => RuleAction::Table(table),
                }
            }
            "l3mdev" => RuleAction::L3mdev,
            "goto" => RuleAction::Goto(number(words.value(word)?, 0, U32)?),
            "nop" => RuleAction::Nop,
            "blackhole" => RuleAction::Blackhole,
            "unreachable" => RuleAction::Unreachable,
            "prohibit" => RuleAction::Prohibit,
            text => match c_number(text) {
                Some(FR_ACT_BLACKHOLE) => RuleAction::Blackhole,
                Some(FR_ACT_UNREACHABLE) => RuleAction::Unreachable,
                Some(FR_ACT_PROHIBIT) => RuleAction::Prohibit,
                _ => return Err(line.unknown_option(word)),
            },
        };
        match self.action.replace(action) {
            None => Ok(()),
            Some(_) => Err(expected(word, "only one action per rule")),
        }
    }

    fn selector(&mut self, word: &Word, line: &mut Line<'_, '_>) -> Result<Option<Prefix>, Rejected> {
        if matches!(&**word, "all" | "any" | "default") {
            // keepalived treats these words as IPv4 once the family is known.
            return match self.family.known() {
                Some(Family::V6) => Err(mixed(word)),
                Some(Family::V4) | None => Ok(None),
            };
        }
        let (prefix, _) = super::address::prefix(word, line)?;
        self.family.require(prefix.family(), word)?;
        Ok(Some(prefix))
    }

    fn finish(mut self, line: &mut Line<'_, '_>) -> Result<(Rule, Option<Located<String>>), Rejected> {
        let Some(action) = self.action else { return Err(line.missing("an action")) };
        let looks_up = matches!(action, RuleAction::Table(_) | RuleAction::L3mdev);
        if let Some(position) = self.table_option.filter(|_| !looks_up) {
            let what = "entries support `suppress_*` and `realms` only with a table; the line is ignored";
            return Err(line.ignored(position, what));
        }
        if let Some(position) = self.foreign_protocol.filter(|_| !self.model.no_track) {
            line.adjusted_with_warning(position, FOREIGN_PROTOCOL);
            self.model.protocol = Route::KEEPALIVED;
        }
        if let Some(group) = self.track_group.as_ref().filter(|_| self.model.incoming.is_none()) {
            return Err(without_interface(group.position, "an entry with `dev` or `iif`"));
        }
        let family = self.family.known().unwrap_or(Family::V4);
        let priority = self.priority(action, family, line)?;
        Ok((Rule { family, priority, action, ..self.model }, self.track_group))
    }

    fn priority(&self, action: RuleAction, family: Family, line: &mut Line<'_, '_>) -> Result<u32, Rejected> {
        match (action, self.preference) {
            (RuleAction::Goto(target), Some(own)) if target <= own => {
                Err(line.missing("a `goto` target greater than the rule's preference"))
            }
            (RuleAction::Goto(_), None) => Err(line.missing("a `preference` in a rule with `goto`")),
            (_, Some(own)) => Ok(own),
            (_, None) => {
                let next = line.context.defined.rule_preferences.next(family);
                let what = format!(
                    "entry has no `preference`; {next} is used, decreasing by one for each further rule"
                );
                line.adjusted_with_warning(line.position(), what);
                Ok(next)
            }
        }
    }
}

fn preference(word: &Word) -> Result<u32, Rejected> {
    let value = c_number(word).and_then(|value| u32::try_from(value).ok());
    value.ok_or_else(|| expected(word, "0 to 4294967295"))
}

/// Parses `MARK[/MASK]`. Either part may be empty.
fn fwmark(word: &Word) -> Result<(Option<u32>, Option<u32>), Rejected> {
    let read = |text: &str| match text {
        "" => Some(0),
        _ => c_number(text).and_then(|mark| u32::try_from(mark).ok()),
    };
    let wrong = || expected(word, "a 32-bit mark, with or without /mask");
    let (mark, mask) = word.split_once('/').unwrap_or((word, ""));
    let mask = if mask.is_empty() { None } else { Some(read(mask).ok_or_else(wrong)?) };
    Ok((Some(read(mark).ok_or_else(wrong)?), mask))
}

/// Parses a range `A-B`. Like keepalived, it only checks that both ends are numbers.
fn range(word: &Word) -> Result<(u32, u32), Rejected> {
    if let Some((low, high)) = word.split_once('-')
        && low.bytes().all(|byte| byte.is_ascii_digit())
        && let Some(low) = leading_number(low)
        && let Some(high) = leading_number(high)
    {
        return Ok((low, high));
    }
    Err(expected(word, "a range such as 1000-2000"))
}

/// Parses the digits at the start of `text`. A number that is too large becomes `u32::MAX`.
fn leading_number(text: &str) -> Option<u32> {
    let digits = text.split(|c: char| !c.is_ascii_digit()).next()?;
    if digits.is_empty() {
        return None;
    }
    Some(digits.parse().unwrap_or(u32::MAX))
}

/// Parses a port range `A-B`, truncating both ends to 16 bits as keepalived does.
fn port_range(word: &Word) -> Result<(u16, u16), Rejected> {
    range(word).map(|(low, high)| (low as u16, high as u16))
}

fn ip_protocol(word: &Word, line: &mut Line<'_, '_>) -> Option<u8> {
    let number = c_number(word).and_then(|number| u8::try_from(number).ok());
    let protocol = number.or_else(|| line.context.host.ip_protocol(word));
    if protocol.is_none() {
        line.reject(expected(word, "an IP protocol name or 0 to 255"));
    }
    protocol
}

//! Parsers for the `global_defs` keywords that take more than a plain number or word.

use std::net::IpAddr;
use std::time::Duration;

use vrrpd_model::config::{Account, Command, DynamicInterfaces, MailServer};

use crate::context::Context;
use crate::draft::{FifoPath, GarpDefaults, GlobalDraft, GlobalScript, Located, ReceivePolicy};
use crate::enforcement::Enforcement;
use crate::keyword::line::{
    I32, Line, LineResult, Rejected, U32, expected, interface_name, number, plain_address, warn_if_empty,
};
use crate::keyword::number::decimal;
use crate::keyword::vmac;
use crate::problem_kind::ProblemKind;
use crate::source::Strictness;
use crate::tree::Statement;

/// Parses a non-empty path that is the only argument.
pub(super) fn path(line: &Line<'_, '_>) -> Result<String, Rejected> {
    let word = line.only()?;
    if word.is_empty() { Err(expected(word, "a path")) } else { Ok(word.to_string()) }
}

pub(super) fn dump_file(setting: &mut Option<String>, line: &Line<'_, '_>) -> LineResult {
    *setting = Some(path(line)?);
    Ok(())
}

/// Applies `vrrp_min_garp`: settings that still have their defaults are reduced to a single announcement.
pub(super) fn minimise(garp: &mut GarpDefaults) {
    let default = GarpDefaults::default();
    if garp.delay == default.delay {
        garp.delay = 0;
    }
    if garp.repeat() == default.repeat() {
        garp.repeat = Some(1);
    }
    if garp.refresh_repeat == default.refresh_repeat {
        garp.refresh_repeat = 0;
    }
}

/// Parses `vrrp_garp_interval` or `vrrp_gna_interval`. As in keepalived, 0 is invalid and ignored. That is harmless
/// unless an earlier line has set a limit, because the default is no limit.
pub(super) fn announce_gap(gap: &mut Duration, line: &mut Line<'_, '_>) -> LineResult {
    let is_zero = decimal(line.first()?, 6).is_some_and(|value| value.micros == 0);
    match line.seconds(6, 1, U32) {
        Err(Rejected { position, problem }) if is_zero && gap.is_zero() => {
            line.report_with(Enforcement::WarnOnly, position, problem);
        }
        result => *gap = result?,
    }
    Ok(())
}

/// Maximum length in bytes of a process name in the kernel.
const MAX_PROCESS_NAME_LEN: usize = 15;

pub(super) fn process_name(setting: &mut Option<String>, line: &mut Line<'_, '_>) -> LineResult {
    let word = line.first()?;
    let mut name = word.to_string();
    if name.len() > MAX_PROCESS_NAME_LEN {
        line.adjusted_with_warning(word.position, "is longer than 15 characters; the name is truncated");
        let end = (0..=MAX_PROCESS_NAME_LEN).rev().find(|end| name.is_char_boundary(*end));
        name.truncate(end.unwrap_or(0));
    }
    *setting = Some(name);
    Ok(())
}

pub(super) fn default_interface(_: &mut GlobalDraft, line: &mut Line<'_, '_>) -> LineResult {
    line.context.defined.default_interface = Some(interface_name(line.first()?)?);
    Ok(())
}

pub(super) fn dynamic_interfaces(draft: &mut GlobalDraft, line: &mut Line<'_, '_>) -> LineResult {
    draft.model.dynamic_interfaces = DynamicInterfaces::Allowed;
    match line.arguments().first() {
        None => Ok(()),
        Some(word) if &**word == "allow_if_changes" => {
            draft.model.dynamic_interfaces = DynamicInterfaces::AllowChanges;
            Ok(())
        }
        Some(word) => Err(line.unknown_option(word)),
    }
}

pub(super) fn mcast_group4(draft: &mut GlobalDraft, line: &mut Line<'_, '_>) -> LineResult {
    let word = line.first()?;
    match plain_address(word)? {
        IpAddr::V4(group) if group.is_multicast() => draft.vrrp.group4 = group,
        _ => return Err(expected(word, "an IPv4 multicast address")),
    }
    Ok(())
}

pub(super) fn mcast_group6(draft: &mut GlobalDraft, line: &mut Line<'_, '_>) -> LineResult {
    let word = line.first()?;
    let group = match plain_address(word)? {
        IpAddr::V6(group) if group.is_multicast() => group,
        _ => return Err(expected(word, "an IPv6 multicast address")),
    };
    if group.segments()[0] & 0xf != 2 {
        let what = "is not a link-local multicast group; use an address in ff02::/16".to_owned();
        line.report(word.position, ProblemKind::Doubtful { keyword: "vrrp_mcast_group6", what });
    }
    draft.vrrp.group6 = group;
    Ok(())
}

pub(super) fn delay_after_boot(draft: &mut GlobalDraft, line: &mut Line<'_, '_>) -> LineResult {
    let until = line.seconds(6, 1_000, U32)?;
    if let Some(uptime) = line.context.host.uptime() {
        let delay = until.saturating_sub(uptime);
        draft.model.startup_delay = draft.model.startup_delay.max(delay);
    }
    Ok(())
}

pub(super) fn rt_priority(setting: &mut Option<u8>, line: &mut Line<'_, '_>) -> LineResult {
    let word = line.first()?;
    let value = number::<i64>(word, i64::from(i32::MIN), I32)?;
    let limited = value.clamp(1, 99);
    if limited != value {
        line.adjusted_rejecting_reload(
            word.position,
            format!("must be 1 to 99; {limited} is used instead of {value}"),
        );
    }
    *setting = u8::try_from(limited).ok();
    Ok(())
}

pub(super) fn cpus(setting: &mut Vec<u32>, line: &Line<'_, '_>) -> LineResult {
    let cpus = line.arguments().iter().map(|word| number(word, 0, I32));
    *setting = cpus.collect::<Result<_, _>>()?;
    Ok(())
}

/// Parses a nice value. An invalid one resets the setting to its default instead of keeping an earlier value.
pub(super) fn nice(setting: &mut i8, line: &mut Line<'_, '_>) -> LineResult {
    *setting = 0;
    *setting = line.number(-20, 19)?;
    Ok(())
}

/// Parses an `RLIMIT_RTTIME` value. The soft limit is half of the value, so 1 is raised to 2.
pub(super) fn rttime(setting: &mut Option<u32>, line: &mut Line<'_, '_>) -> LineResult {
    *setting = None;
    *setting = Some(line.number::<u32>(1, U32)?.max(2));
    Ok(())
}

/// Parses `max_auto_priority`. Without an argument it is 99, and -1 or 0 disables it.
pub(super) fn max_auto_priority(draft: &mut GlobalDraft, line: &mut Line<'_, '_>) -> LineResult {
    const HIGHEST: i64 = 99;
    let max = match line.arguments().first() {
        Some(word) => number::<i64>(word, -1, HIGHEST)?,
        None => HIGHEST,
    };
    draft.model.process.max_auto_priority = u8::try_from(max).ok().filter(|max| *max > 0);
    Ok(())
}

pub(super) fn script_user(draft: &mut GlobalDraft, line: &mut Line<'_, '_>) -> LineResult {
    let position = line.first()?.position;
    let overruled = match line.account("scripts without their own `user` are") {
        Ok(account) => {
            draft.model.script_user = Some(account);
            draft.script_user = Some(position);
            draft.unknown_script_user.take()
        }
        // Report the unknown user later, because another `script_user` may override it.
        Err(unknown) => draft.unknown_script_user.replace(Located::new(unknown.problem, position)),
    };
    if let Some(unknown) = overruled {
        let what = "names an account that does not exist; a later `script_user` overrides it";
        line.adjusted_rejecting_reload(unknown.position, what);
    }
    Ok(())
}

pub(super) fn extra_interval(draft: &mut GlobalDraft, line: &mut Line<'_, '_>) -> LineResult {
    draft.garp.extra = vmac::extra(line, 1)?;
    Ok(())
}

/// Parses `HOST [PORT]`. Like keepalived, it resolves a host name while reading the configuration.
pub(super) fn smtp_server(draft: &mut GlobalDraft, line: &mut Line<'_, '_>) -> LineResult {
    let host = line.first()?;
    let port = match line.arguments().get(1) {
        Some(port) => number(port, 1, 65_535)?,
        None => MailServer::PORT,
    };
    if !may_be_host(host) {
        return Err(expected(host, "an IP address or a host name"));
    }
    if !line.context.host.resolves(host) {
        // The resolver may be temporarily unavailable, and the name is resolved again for each mail.
        line.adjusted_with_warning(
            host.position,
            format!("host `{}` cannot be resolved; it is looked up again for each email", &**host),
        );
    }
    draft.model.mail.server = Some(MailServer { host: host.to_string(), port });
    Ok(())
}

/// Whether `word` has the syntax of an IP address or host name.
fn may_be_host(word: &str) -> bool {
    let (address, scope) = word.split_once('%').unwrap_or((word, ""));
    if address.parse::<IpAddr>().is_ok() {
        return scope.is_empty() == (address == word);
    }
    let letters = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_') || !c.is_ascii();
    let invalid_ipv4 = word.split('.').count() == 4 && word.chars().all(|c| c.is_ascii_digit() || c == '.');
    !word.is_empty() && word.chars().all(letters) && !invalid_ipv4
}

/// Parses `notification_email_from`. Further arguments are reported and ignored.
pub(super) fn email_from(draft: &mut GlobalDraft, line: &mut Line<'_, '_>) -> LineResult {
    if line.arguments().is_empty() {
        line.tolerate(line.missing("<address>"));
        return Ok(());
    }
    let address = line.first()?;
    if address.is_empty() {
        line.warn(address.position, "has an empty address, which is ignored");
    } else {
        draft.model.mail.from = Some(address.to_string());
    }
    line.at_most(1)
}

/// Warns about a `notification_email` block without entries, and about the lines that no entry parser sees.
pub(super) fn open_email_recipients(_: &mut GlobalDraft, statement: &Statement, context: &mut Context<'_>) {
    warn_if_empty("notification_email", statement, context);
    for entry in statement.children() {
        if let Some(address) = entry.words.first().filter(|address| address.is_empty()) {
            context.warn(address.position, "notification_email", "has an empty address; the line is ignored");
        }
    }
}

/// Parses a line of `notification_email`.
pub(super) fn email_recipients(draft: &mut GlobalDraft, line: &mut Line<'_, '_>) -> LineResult {
    for address in line.all() {
        if address.is_empty() {
            line.warn(address.position, "has an empty address, which is ignored");
        } else {
            draft.model.mail.recipients.push(address.to_string());
        }
    }
    Ok(())
}

/// Parses `PATH [USER [GROUP]]`. Returns `None` if the path is empty or the account does not exist.
pub(super) fn fifo(line: &mut Line<'_, '_>) -> Result<Option<Located<FifoPath>>, Rejected> {
    let path = line.first()?;
    let mut words = line.arguments().iter().skip(1).map(|word| word.to_string());
    let account = words.next().map(|user| Account { user, group: words.next() });
    let exists = account
        .as_ref()
        .is_none_or(|account| line.context.host.account(&account.user, account.group.as_deref()));
    if path.is_empty() || !exists {
        let what = if exists {
            "has no path and is ignored"
        } else {
            "names a user or group that does not exist, and is ignored"
        };
        line.warn(path.position, what);
        return Ok(None);
    }
    Ok(Some(Located::new((path.to_string(), account), path.position)))
}

pub(super) fn names(line: &Line<'_, '_>, longest: usize) -> LineResult {
    match line.arguments().iter().find(|word| word.is_empty() || word.len() > longest) {
        Some(word) => Err(expected(word, format!("a name of 1 to {longest} characters"))),
        None => Ok(()),
    }
}

pub(super) fn rx_bufs_policy(draft: &mut GlobalDraft, line: &mut Line<'_, '_>) -> LineResult {
    let words = line.arguments();
    for (index, word) in words.iter().enumerate() {
        let policy = match &**word {
            word if word.eq_ignore_ascii_case("MTU") => ReceivePolicy::Mtu,
            word if word.eq_ignore_ascii_case("ADVERT") => ReceivePolicy::Advert,
            _ if index > 0 => return Err(line.unknown_option(word)),
            _ => ReceivePolicy::Bytes(number(word, 0, U32)?),
        };
        draft.receive_buffers.policy = policy.max(draft.receive_buffers.policy);
    }
    line.at_most(1)
}

pub(super) fn include_check(_: &mut GlobalDraft, line: &mut Line<'_, '_>) -> LineResult {
    let words = line.arguments();
    let checked = Strictness::default().checked(words.iter().map(|word| &**word)).map(drop);
    checked.map_err(|wrong| match words.iter().find(|word| &***word == wrong) {
        Some(word) => line.unknown_option(word),
        None => line.missing("a valid flag"),
    })
}

pub(super) fn umask(draft: &mut GlobalDraft, line: &mut Line<'_, '_>) -> LineResult {
    draft.model.process.umask = Some(mask(line)?);
    Ok(())
}

fn mask(line: &Line<'_, '_>) -> Result<u16, Rejected> {
    let word = line.first()?;
    let mask = if word.starts_with(|c: char| c.is_ascii_digit()) {
        numeric_mask(word)
    } else {
        // Spaces around `|` split the mask into several words.
        let text: String = line.arguments().iter().map(|word| &**word).collect();
        symbolic_mask(&text)
    };
    mask.ok_or_else(|| expected(word, "a mask from 0 to 0777, or bits such as IRWXG|IRWXO"))
}

/// Parses a hexadecimal, octal or decimal umask.
fn numeric_mask(text: &str) -> Option<u16> {
    let value = if let Some(digits) = text.strip_prefix("0x") {
        u16::from_str_radix(digits, 16)
    } else if let Some(digits) = text.strip_prefix('0')
        && !digits.is_empty()
    {
        u16::from_str_radix(digits, 8)
    } else {
        text.parse()
    };
    value.ok().filter(|mask| *mask <= 0o777)
}

/// Parses a umask such as `IRWXG|IRWXO`.
fn symbolic_mask(text: &str) -> Option<u16> {
    let mut mask = 0;
    for name in text.split('|') {
        mask |= match name {
            "IRUSR" => 0o400,
            "IWUSR" => 0o200,
            "IXUSR" => 0o100,
            "IRWXU" => 0o700,
            "IRGRP" => 0o040,
            "IWGRP" => 0o020,
            "IXGRP" => 0o010,
            "IRWXG" => 0o070,
            "IROTH" => 0o004,
            "IWOTH" => 0o002,
            "IXOTH" => 0o001,
            "IRWXO" => 0o007,
            _ => return None,
        };
    }
    Some(mask)
}

/// Records a global script for validation after the whole configuration has been read.
pub(super) fn remember(
    draft: &mut GlobalDraft,
    keyword: &'static str,
    command: Option<Box<Located<Command>>>,
) {
    let Some(command) = command.map(|command| *command) else { return };
    let unnamed = command.value.account.is_none() && draft.model.script_user.is_none();
    let lacks_user = draft.model.script_security && unnamed;
    draft.scripts.push(GlobalScript { keyword, command, lacks_user });
}

#[cfg(test)]
mod tests {
    use super::may_be_host;

    #[test]
    fn a_host_is_an_address_or_a_word_of_letters_that_names_have() {
        for host in
            ["192.0.2.1", "2001:db8::1", "fe80::1%eth0", "mail.example.com", "mail-1", "localhost", "5"]
        {
            assert!(may_be_host(host), "{host}");
        }
        for word in ["", "192.0.2.300", "192.0.2.1/24", "[2001:db8::1]", "2001:db8::x", "a b", "fe80::1%"] {
            assert!(!may_be_host(word), "{word}");
        }
    }
}

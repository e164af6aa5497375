//! The `virtual_server` block.

use std::time::Duration;

use vrrpd_model::config::virtual_server::{Defaults, Forwarding, Protocol, Service, SorryServer};
use vrrpd_model::units::Family;

use super::forwarding::{USAGE, forwarding};
use super::real_server;
use super::real_server::REAL_SERVER;
use super::shared::{HasDefaults, commands, port};
use crate::context::Context;
use crate::draft::{Draft, Located, ServerDraft};
use crate::keyword::line::{I32, Line, LineResult, Rejected, U32, expected, number, plain_address};
use crate::keyword::script_kind::ScriptKind;
use crate::keyword::table::{Keyword, Table};
use crate::text::Word;
use crate::tree::Statement;

type Row = Keyword<ServerDraft>;

/// The names of the IPVS schedulers that `lb_algo` accepts.
const SCHEDULERS: [&str; 14] =
    ["rr", "wrr", "lc", "wlc", "lblc", "sh", "mh", "dh", "fo", "ovf", "lblcr", "sed", "nq", "twos"];
const PERSISTENCE: Duration = Duration::from_secs(360);
/// Longest name of a persistence engine in bytes.
const MAX_ENGINE_LEN: usize = 16;

pub(in crate::keyword) static VIRTUAL_SERVER: Table<ServerDraft> = Table::new(
    "virtual_server",
    &[
        Row::words("ip_family", "inet|inet6", ip_family),
        Row::words("protocol", "TCP|UDP|SCTP", protocol),
        // Scheduling.
        Row::words("lb_algo", "<scheduler>", scheduler),
        Row::words("lvs_sched", "<scheduler>", scheduler),
        Row::words("hashed", "", |d, l| hash_option(d, l, "sh", usize::MAX)).bare_is_allowed(),
        Row::flag_at("ops", |d, at| {
            d.server.one_packet = true;
            d.remember("ops", at);
        }),
        Row::flag("flag-1", |d| d.server.scheduler_flags[0] = true),
        Row::flag("flag-2", |d| d.server.scheduler_flags[1] = true),
        Row::flag("flag-3", |d| d.server.scheduler_flags[2] = true),
        Row::words("sh-port", "", |d, l| hash_option(d, l, "sh", 1)).bare_is_allowed(),
        Row::words("sh-fallback", "", |d, l| hash_option(d, l, "sh", 0)).bare_is_allowed(),
        Row::words("mh-port", "", |d, l| hash_option(d, l, "mh", 1)).bare_is_allowed(),
        Row::words("mh-fallback", "", |d, l| hash_option(d, l, "mh", 0)).bare_is_allowed(),
        Row::words("lb_kind", USAGE, method),
        Row::words("lvs_method", USAGE, method),
        // Persistence.
        Row::words("persistence_engine", "<name>", engine),
        Row::words("persistence_timeout", "[<1-2678400>]", persistence_timeout).bare_is_allowed(),
        Row::words("persistence_granularity", "<mask>|<prefix length>", granularity),
        // Health check and quorum settings.
        Row::flag("alpha", |d| d.server.defaults.alpha = Some(true)),
        Row::flag("omega", |d| d.server.omega = true),
        Row::flag("inhibit_on_failure", |d| d.server.defaults.inhibit = Some(true)),
        Row::flag_at("ha_suspend", |d, at| {
            d.server.ha_suspend = true;
            d.remember("ha_suspend", at);
        }),
        Row::number("weight", "<1-2147483647>", 1..=I32, |d, n| d.server.weight = n),
        Row::words("quorum", "<1-4294967295>", quorum),
        Row::words("hysteresis", "<0-4294967295>", |d, l| {
            d.remember(l.keyword, l.position());
            d.server.hysteresis = l.number(0, U32)?;
            Ok(())
        }),
        Row::script("quorum_up", ScriptKind::Server, |d, script| {
            d.server.quorum_up = script.map(|script| script.value)
        }),
        Row::script("quorum_down", ScriptKind::Server, |d, script| {
            d.server.quorum_down = script.map(|script| script.value);
        }),
        // Real servers and the sorry server.
        Row::words("sorry_server", "<address> [<port>]", sorry_server),
        Row::words("sorry_server_inhibit", "", |d, l| {
            sorry(d, l)?.inhibit = true;
            Ok(())
        })
        .bare_is_allowed(),
        Row::words("sorry_server_lvs_method", USAGE, |d, l| {
            sorry(d, l)?;
            if l.arguments().is_empty() {
                return Err(Rejected::missing_word(l.position(), l.keyword, "a method"));
            }
            let method = forwarding(l)?;
            sorry(d, l)?.forwarding = Some(method);
            Ok(())
        })
        .bare_is_allowed(),
        Row::opens("real_server", "<address> [<port>] { ... }", &REAL_SERVER, real_server::open)
            .bare_is_fatal(),
    ],
)
.sharing(&[&ServerDraft::SHARED_KEYWORDS]);

impl HasDefaults for ServerDraft {
    fn defaults(&mut self) -> &mut Defaults {
        &mut self.server.defaults
    }
}

/// Parses a `virtual_server` block. An invalid virtual server is reported and dropped.
pub(in crate::keyword) fn open(draft: &mut Draft, statement: &Statement, context: &mut Context<'_>) {
    draft.global.model.process.runs_checker = true;
    let service = match service(&Line::new(statement, "virtual_server", context)) {
        Ok(service) => service,
        Err(rejected) => return context.problems.add(rejected.position, rejected.problem),
    };
    let mut block = ServerDraft::new(service, statement.position());
    block.unchanged = statement.block.as_ref().and_then(|block| block.unchanged);
    if block.unchanged.is_some() {
        return draft.virtual_servers.push(block);
    }
    let statements = statement.children();
    block.commands = commands(statements);
    let real_servers = statements.iter().filter(|statement| statement.keyword() == "real_server");
    block.real_servers.reserve_exact(real_servers.count());
    VIRTUAL_SERVER.parse(statement, &mut block, context);
    if block.real_servers.is_empty() {
        let what = "has no real server and is ignored";
        return context.adjusted_with_warning(statement.position(), "virtual_server", what);
    }
    let has_wrong_family = |sorry: &SorryServer| {
        let is_tunneled = matches!(sorry.forwarding, Some(Forwarding::Tunnel(_)));
        !is_tunneled && block.server.family.is_some_and(|own| own != Family::of(sorry.address))
    };
    if let Some(sorry) = block.sorry.take_if(|sorry| has_wrong_family(&sorry.value)) {
        let what = "has a different address family than its virtual server and is ignored";
        context.adjusted(sorry.position, "sorry_server", what);
    }
    draft.virtual_servers.push(block);
}

fn service(line: &Line<'_, '_>) -> Result<Service, Rejected> {
    let first = line.first()?;
    let second = line.arguments().get(1);
    // keepalived crashes if the second argument is missing.
    let keyword = || format!("virtual_server {}", &**first);
    let needed = |what| second.ok_or_else(|| Rejected::missing_word(first.position, &keyword(), what));
    match &**first {
        "fwmark" => Ok(Service::Fwmark(number(needed("a number")?, 0, U32)?)),
        "group" => Ok(Service::Group(needed("a name")?.to_string())),
        _ => Ok(Service::Address { address: plain_address(first)?, port: port(second)? }),
    }
}

fn ip_family(draft: &mut ServerDraft, line: &mut Line<'_, '_>) -> LineResult {
    let word = line.first()?;
    let family = line.choice(&[("inet", Family::V4), ("inet6", Family::V6)], "inet or inet6")?;
    if *draft.server.family.get_or_insert(family) != family {
        line.adjusted(
            word.position,
            "conflicts with the address family of the virtual server and is ignored",
        );
    }
    Ok(())
}

fn protocol(draft: &mut ServerDraft, line: &mut Line<'_, '_>) -> LineResult {
    let word = line.first()?;
    let known = [("TCP", Protocol::Tcp), ("UDP", Protocol::Udp), ("SCTP", Protocol::Sctp)];
    let found = known.into_iter().find(|(name, _)| word.eq_ignore_ascii_case(name));
    let (_, protocol) = found.ok_or_else(|| expected(word, "TCP, UDP or SCTP"))?;
    draft.server.protocol = Some(protocol);
    draft.remember(line.keyword, line.position());
    Ok(())
}

fn scheduler(draft: &mut ServerDraft, line: &mut Line<'_, '_>) -> LineResult {
    let word = line.first()?;
    if !SCHEDULERS.contains(&&**word) {
        return Err(expected(word, SCHEDULERS.join(", ")));
    }
    draft.server.scheduler = Some(word.to_string());
    Ok(())
}

fn method(draft: &mut ServerDraft, line: &mut Line<'_, '_>) -> LineResult {
    draft.server.forwarding = Some(forwarding(line)?);
    Ok(())
}

/// Sets a flag of the `sh` or `mh` scheduler, which `lb_algo` must already have selected. An `sh` flag is
/// silently ignored under `mh`, and vice versa.
fn hash_option(draft: &mut ServerDraft, line: &mut Line<'_, '_>, own: &str, flag: usize) -> LineResult {
    let named = draft.server.scheduler.as_deref();
    if !matches!(named, Some("sh" | "mh")) {
        line.adjusted(line.position(), format!("must follow `lb_algo {own}` and is ignored"));
    } else if let Some(flag) = draft.server.scheduler_flags.get_mut(flag).filter(|_| named == Some(own)) {
        *flag = true;
    }
    Ok(())
}

fn quorum(draft: &mut ServerDraft, line: &mut Line<'_, '_>) -> LineResult {
    draft.server.quorum = 1;
    draft.remember(line.keyword, line.position());
    match line.number(1, U32) {
        // With the default of 1, any real server that is up receives connections, as the author meant.
        Err(rejected) if &**line.first()? == "0" => line.tolerate(rejected),
        quorum => draft.server.quorum = quorum?,
    }
    Ok(())
}

fn persistence_timeout(draft: &mut ServerDraft, line: &mut Line<'_, '_>) -> LineResult {
    let seconds = if line.arguments().is_empty() { Ok(360) } else { line.number(1, 2_678_400) };
    match seconds {
        // keepalived ignores a 0, which leaves persistence off as its author meant.
        Err(rejected) if &**line.first()? == "0" && draft.server.persistence.is_none() => {
            line.tolerate(rejected);
        }
        seconds => draft.server.persistence = Some(Duration::from_secs(seconds?)),
    }
    Ok(())
}

fn engine(draft: &mut ServerDraft, line: &mut Line<'_, '_>) -> LineResult {
    let word = line.first()?;
    if word.len() > MAX_ENGINE_LEN {
        let what = format!("is longer than {MAX_ENGINE_LEN} characters; the name is truncated");
        line.adjusted(word.position, what);
    }
    let fits = |(at, c): &(usize, char)| at + c.len_utf8() <= MAX_ENGINE_LEN;
    draft.server.engine = Some(word.char_indices().take_while(fits).map(|(_, c)| c).collect());
    Ok(())
}

fn granularity(draft: &mut ServerDraft, line: &mut Line<'_, '_>) -> LineResult {
    let word = line.first()?;
    let guess = if word.contains('.') { Family::V4 } else { Family::V6 };
    let family = draft.server.family.unwrap_or(guess);
    let value = match family {
        Family::V4 => mask(word).ok_or_else(|| expected(word, "an IPv4 netmask"))?,
        Family::V6 => number(word, 1, 128)?,
    };
    draft.server.family = Some(family);
    draft.server.granularity = Some(value);
    draft.server.persistence.get_or_insert(PERSISTENCE);
    Ok(())
}

/// Parses a netmask like `inet_aton`: one to four decimal, octal or hexadecimal numbers, the last of which
/// fills the remaining bytes.
fn mask(word: &Word) -> Option<u32> {
    let parts: Vec<u32> = word.split('.').map(part).collect::<Option<_>>()?;
    let (last, octets) = parts.split_last()?;
    let remaining_bytes = 4_usize.checked_sub(octets.len()).filter(|remaining_bytes| *remaining_bytes > 0)?;
    let fits = u64::from(*last) < 1 << (8 * remaining_bytes) && octets.iter().all(|octet| *octet < 256);
    let leading = octets.iter().zip([24, 16, 8]).fold(0, |mask, (octet, shift)| mask | octet << shift);
    fits.then_some(leading | last)
}

fn part(text: &str) -> Option<u32> {
    let (digits, radix) = match (text.strip_prefix("0x"), text.strip_prefix('0')) {
        (Some(digits), _) => (digits, 16),
        (None, Some(digits)) if !digits.is_empty() => (digits, 8),
        _ => (text, 10),
    };
    let plain = digits.chars().all(|digit| digit.is_digit(radix));
    u32::from_str_radix(digits, radix).ok().filter(|_| plain)
}

fn sorry_server(draft: &mut ServerDraft, line: &mut Line<'_, '_>) -> LineResult {
    let word = line.first()?;
    let (address, port) = (plain_address(word)?, port(line.arguments().get(1))?);
    let forwarding = draft.server.forwarding;
    draft.sorry =
        Some(Located::new(SorryServer { address, port, forwarding, inhibit: false }, line.position()));
    Ok(())
}

fn sorry<'d>(draft: &'d mut ServerDraft, line: &Line<'_, '_>) -> Result<&'d mut SorryServer, Rejected> {
    let rejected = line.ignored(line.position(), "must follow `sorry_server` and is ignored");
    draft.sorry.as_mut().map(|sorry| &mut sorry.value).ok_or(rejected)
}

//! The `vrrp_takeover` block: the services, lease and fencing of an instance or sync group.

use vrrpd_model::config::{HostPort, LeaseStore, StoreLoss};

use super::fence::FENCE;
use super::line::{Line, LineResult, Rejected, expected, number};
use super::table::{Keyword, Table};
use super::vrrp_service::read;
use super::{cut_value, fence};
use crate::context::Context;
use crate::draft::{Draft, LeaseDraft, Located, ServiceEntry, TakeoverDraft};
use crate::text::Word;
use crate::tree::Statement;

type Row = Keyword<TakeoverDraft>;

pub(super) static VRRP_TAKEOVER: Table<TakeoverDraft> = Table::new(
    "vrrp_takeover",
    &[
        Row::entries("services", "{ <vrrp_service>|address ... }", services).non_repeatable(),
        Row::unique("fail_limit", "<number> <seconds>", fail_limit),
        Row::block("lease", &LEASE).non_repeatable().when_opened(|d, statement, _| {
            d.lease = Some(Located::new(LeaseDraft::default(), statement.position()));
        }),
        Row::opens("fence", "<node> { ... }", &FENCE, fence::open).bare_is_error(),
    ],
);

pub(super) static LEASE: Table<TakeoverDraft> = Table::new(
    "vrrp_takeover/lease",
    &[
        Row::words("etcd", "http[s]://<host>:<port> ...", |d, line| {
            // An invalid endpoint is reported here, so do not also report a missing `etcd`.
            lease(d).has_etcd = true;
            line.arguments().iter().try_for_each(|word| add_endpoint(lease(d), word))
        })
        .bare_is_error(),
        Row::unique("on_store_loss", "release|keep|vrrp", |d, line| {
            lease(d).has_on_store_loss = true;
            line.at_most(1)?;
            let choices =
                [("release", StoreLoss::Release), ("keep", StoreLoss::Keep), ("vrrp", StoreLoss::Vrrp)];
            lease(d).on_loss = line.choice(&choices, "`release`, `keep` or `vrrp`")?;
            Ok(())
        }),
        Row::unique("ttl", "<seconds>", |d, line| {
            let word = line.only()?;
            lease(d).ttl = Some(Located::new(number(word, 4, LeaseStore::LONGEST.into())?, word.position));
            Ok(())
        }),
        Row::unique("ca_file", "<path>", |d, line| single_argument(&mut lease(d).tls.ca, line)),
        Row::unique("cert_file", "<path>", |d, line| single_argument(&mut lease(d).tls.certificate, line)),
        Row::unique("key_file", "<path>", |d, line| single_argument(&mut lease(d).tls.key, line)),
        Row::unique("user", "<name>", |d, line| single_argument(&mut lease(d).user, line)),
        Row::unique("password_file", "<path>", |d, line| {
            let word = line.only()?;
            lease(d).password_file = Some(Located::new(word.to_string(), word.position));
            Ok(())
        }),
    ],
);

fn lease(draft: &mut TakeoverDraft) -> &mut LeaseDraft {
    &mut draft.lease.get_or_insert_with(|| Located::new(LeaseDraft::default(), draft.name.position)).value
}

fn single_argument(setting: &mut Option<String>, line: &Line<'_, '_>) -> LineResult {
    *setting = Some(line.only()?.to_string());
    Ok(())
}

/// Adds one URL of an `etcd` line. Host names are not resolved here, so that reading a configuration never needs DNS.
fn add_endpoint(lease: &mut LeaseDraft, word: &Word) -> LineResult {
    let invalid = || expected(word, "https://HOST:PORT or http://HOST:PORT, such as https://10.0.0.11:2379");
    let (scheme, authority) = word.split_once("://").ok_or_else(invalid)?;
    if !matches!(scheme, "http" | "https") {
        return Err(invalid());
    }
    let authority = authority.trim_end_matches('/');
    match authority.parse() {
        Ok(address) => lease.servers.push(address),
        Err(_) => lease.hosts.push(host_port(authority).ok_or_else(invalid)?),
    }
    lease.encrypted += usize::from(scheme == "https");
    Ok(())
}

/// Parses `NAME:PORT`.
fn host_port(authority: &str) -> Option<HostPort> {
    let (name, port) = authority.rsplit_once(':')?;
    let relative = name.strip_suffix('.').unwrap_or(name);
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_'))
    };
    // A name such as 10.0.11 or 10.0.0.256 is a mistyped address.
    let is_numeric = relative.rsplit('.').next()?.bytes().all(|byte| byte.is_ascii_digit());
    let port = port.parse().ok().filter(|port| *port != 0)?;
    let is_valid = relative.len() <= 253 && relative.split('.').all(is_label) && !is_numeric;
    is_valid.then(|| HostPort { name: name.to_ascii_lowercase(), port })
}

pub(super) fn open(draft: &mut Draft, statement: &Statement, context: &mut Context<'_>) {
    cut_value::check(statement, context);
    read(&VRRP_TAKEOVER, &mut draft.takeovers, TakeoverDraft::new, |known| &known.name, statement, context);
}

/// Parses a line of the `services` block. Each word is one entry.
fn services(draft: &mut TakeoverDraft, line: &mut Line<'_, '_>) -> LineResult {
    for word in line.all() {
        let listed = if &**word == "address" {
            ServiceEntry::Address
        } else {
            ServiceEntry::Service(word.to_string())
        };
        if draft.services.iter().any(|known| known.value == listed) {
            return Err(Rejected::listed_twice("vrrp_service", word));
        }
        draft.services.push(Located::new(listed, word.position));
    }
    Ok(())
}

fn fail_limit(draft: &mut TakeoverDraft, line: &mut Line<'_, '_>) -> LineResult {
    const MAX_MICROS: i64 = 86_400_000_000;
    const MAX_FAILURES: i64 = 1_000;
    line.at_most(2)?;
    let [count, seconds] = line.arguments() else {
        return Err(line.missing("a count and a number of seconds"));
    };
    draft.fail_limit = (number(count, 1, MAX_FAILURES)?, line.seconds_of(seconds, 0, 1_000_000, MAX_MICROS)?);
    Ok(())
}

//! The `DNS_CHECK` block.

use vrrpd_model::config::virtual_server::{Checker, DnsCheck, DnsType, RealServer};

use super::checker::{Draft, reachable};
use crate::context::Context;
use crate::keyword::line::{Line, LineResult, expected};
use crate::keyword::table::{Keyword, Table};
use crate::tree::Statement;

type Row = Keyword<Draft<DnsCheck>>;

const TYPES: [(&str, DnsType); 9] = [
    ("A", DnsType::A),
    ("NS", DnsType::Ns),
    ("CNAME", DnsType::Cname),
    ("SOA", DnsType::Soa),
    ("MX", DnsType::Mx),
    ("TXT", DnsType::Txt),
    ("AAAA", DnsType::Aaaa),
    ("RRSIG", DnsType::Rrsig),
    ("DNSKEY", DnsType::Dnskey),
];

pub(super) static DNS_CHECK: Table<Draft<DnsCheck>> = Table::new(
    "virtual_server/real_server/DNS_CHECK",
    &[
        Row::words("type", "A|NS|CNAME|SOA|MX|TXT|AAAA|RRSIG|DNSKEY", kind),
        Row::words("name", "<name>", name).non_repeatable(),
    ],
)
.sharing(&[&Draft::CONNECTION, &Draft::SCHEDULE]);

pub(super) fn open(server: &mut RealServer, statement: &Statement, context: &mut Context<'_>) {
    let Draft { schedule, connection, check, .. } =
        Draft::parse(&DNS_CHECK, Some(server.address), statement, context);
    if reachable(&connection, server.address, "DNS_CHECK", statement, context) {
        server.checkers.push(Checker::Dns(DnsCheck { schedule, connection, ..check }));
    }
}

fn kind(draft: &mut Draft<DnsCheck>, line: &mut Line<'_, '_>) -> LineResult {
    let word = line.first()?;
    let found = TYPES.into_iter().find(|(name, _)| word.eq_ignore_ascii_case(name));
    let bad = || expected(word, TYPES.map(|(name, _)| name).join(", "));
    draft.check.kind = found.map(|(_, kind)| kind).ok_or_else(bad)?;
    Ok(())
}

fn name(draft: &mut Draft<DnsCheck>, line: &mut Line<'_, '_>) -> LineResult {
    let word = line.first()?;
    // A trailing dot does not change the name.
    let labels = word.strip_suffix('.').unwrap_or(word);
    let root = matches!(&**word, "" | ".");
    if !root && labels.split('.').any(str::is_empty) {
        return Err(expected(word, "a name without empty labels"));
    }
    // keepalived mistakes a one-letter first label for an empty one.
    if word.find('.') == Some(1) {
        return Err(expected(word, "a name whose first label has at least two characters"));
    }
    draft.check.name = (!root).then(|| labels.to_owned());
    Ok(())
}

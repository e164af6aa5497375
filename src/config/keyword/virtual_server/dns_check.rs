//! The `DNS_CHECK` block.

use vrrpd_model::config::virtual_server::{Checker, Connection, DnsCheck, DnsType, RealServer, Schedule};

use super::checker::{Draft, Parts, reachable};
use super::shared::Rows;
use crate::context::Context;
use crate::draft::Seen;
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

/// The keywords of the `DNS_CHECK` block.
pub(super) static DNS_CHECK: Table<Draft<DnsCheck>> = Table::new(
    "virtual_server/real_server/DNS_CHECK",
    &[
        Row::words("type", "A|NS|CNAME|SOA|MX|TXT|AAAA|RRSIG|DNSKEY", kind),
        Row::words("name", "<name>", name).non_repeatable(),
    ],
)
.sharing(&[&Rows::<Draft<DnsCheck>>::CONNECTION, &Rows::<Draft<DnsCheck>>::SCHEDULE]);

impl Parts for DnsCheck {
    fn parts(&mut self) -> (&mut Schedule, &mut Connection) {
        (&mut self.schedule, &mut self.connection)
    }
}

pub(super) fn open(server: &mut RealServer, statement: &Statement, context: &mut Context<'_>) {
    let mut draft = Draft::new(Some(server.address));
    DNS_CHECK.apply(statement.children(), &mut draft, &mut Seen::new(), context);
    if reachable(&draft.check.connection, server.address, "DNS_CHECK", statement, context) {
        server.checkers.push(Checker::Dns(draft.check));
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
        return Err(expected(word, "a name whose first label has two letters or more"));
    }
    draft.check.name = (!root).then(|| labels.to_owned());
    Ok(())
}

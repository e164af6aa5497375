//! The `DNS_CHECK` block.

use vrrpd_model::config::virtual_server::{Checker, DnsCheck, DnsType, RealServer};

use super::checker::{Draft, reachable};
use crate::context::Context;
use crate::keyword::line::{Line, LineResult, expected};
use crate::keyword::table::{Keyword, Table};
use crate::tree::Statement;

type Row = Keyword<Draft<DnsCheck>>;

pub(super) static DNS_CHECK: Table<Draft<DnsCheck>> = Table::new(
    "virtual_server/real_server/DNS_CHECK",
    &[
        Row::words("type", "A|NS|CNAME|SOA|MX|TXT|AAAA|RRSIG|DNSKEY", kind),
        Row::words("name", "<name>", name).non_repeatable(),
    ],
)
.sharing(&[&Draft::CONNECTION, &Draft::SCHEDULE]);

pub(super) fn open(server: &mut RealServer, statement: &Statement, context: &mut Context<'_>) {
    let Draft { schedule, connection, check, server: _ } =
        Draft::parse(&DNS_CHECK, Some(server.address), statement, context);
    if reachable(&connection, server.address, "DNS_CHECK", statement, context) {
        server.checkers.push(Checker::Dns(DnsCheck { schedule, connection, ..check }));
    }
}

fn kind(draft: &mut Draft<DnsCheck>, line: &mut Line<'_, '_>) -> LineResult {
    let word = line.first()?;
    let bad = || expected(word, DnsType::ALL.map(DnsType::name).join(", "));
    draft.check.kind = DnsType::from_name(word).ok_or_else(bad)?;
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

//! The `UDP_CHECK` block.

use vrrpd_model::config::virtual_server::{Checker, RealServer, UdpCheck};

use super::checker::{Draft, reachable};
use crate::context::Context;
use crate::keyword::line::{Line, LineResult, expected};
use crate::keyword::table::{Keyword, Table};
use crate::tree::Statement;

type Row = Keyword<Draft<UdpCheck>>;

pub(super) static UDP_CHECK: Table<Draft<UdpCheck>> = Table::new(
    "virtual_server/real_server/UDP_CHECK",
    &[
        Row::words("payload", "<hexadecimal digits>", payload).bare_is_error(),
        Row::words("require_reply", "[<hexadecimal digits, x for any>]", require_reply).bare_is_allowed(),
        Row::words("min_reply_length", "<0-65535>", |d, l| {
            d.check.min_reply = l.number(0, 65_535)?;
            Ok(())
        }),
        Row::words("max_reply_length", "<0-65535>", |d, l| {
            d.check.max_reply = l.number(0, 65_535)?;
            Ok(())
        }),
    ],
)
.sharing(&[&Draft::CONNECTION, &Draft::SCHEDULE]);

pub(super) fn open(server: &mut RealServer, statement: &Statement, context: &mut Context<'_>) {
    let Draft { schedule, connection, check, server: _ } =
        Draft::parse(&UDP_CHECK, Some(server.address), statement, context);
    if check.min_reply > check.max_reply {
        let (least, most) = (check.min_reply, check.max_reply);
        let what =
            format!("always fails, because the minimum reply length ({least}) is above the maximum ({most})");
        context.adjusted(statement.position(), "UDP_CHECK", what);
    }
    if reachable(&connection, server.address, "UDP_CHECK", statement, context) {
        server.checkers.push(Checker::Udp(UdpCheck { schedule, connection, ..check }));
    }
}

fn payload(draft: &mut Draft<UdpCheck>, line: &mut Line<'_, '_>) -> LineResult {
    let bytes = bytes(line, false).ok_or_else(|| expected(line.rest(), "hexadecimal digits"))?;
    draft.check.payload = bytes.into_iter().map(|(byte, _)| byte).collect();
    Ok(())
}

fn require_reply(draft: &mut Draft<UdpCheck>, line: &mut Line<'_, '_>) -> LineResult {
    draft.check.reply = Some(Vec::new());
    if !line.arguments().is_empty() {
        let want = "hexadecimal digits, or x for any";
        draft.check.reply = Some(bytes(line, true).ok_or_else(|| expected(line.rest(), want))?);
    }
    Ok(())
}

/// Parses hexadecimal bytes, each with a mask of its significant bits. The last byte of a word may have one
/// digit. Returns `None` if the input is empty or invalid.
fn bytes(line: &Line<'_, '_>, wildcards: bool) -> Option<Vec<(u8, u8)>> {
    let nibble = |digit: char| match digit {
        'x' | 'X' if wildcards => Some((0, 0)),
        _ => digit.to_digit(16).and_then(|value| u8::try_from(value).ok()).map(|value| (value, 0xf)),
    };
    let mut bytes = Vec::new();
    for word in line.arguments().iter().flat_map(|word| word.split_ascii_whitespace()) {
        let nibbles = word.chars().map(nibble).collect::<Option<Vec<_>>>()?;
        bytes.extend(nibbles.chunks(2).map(|pair| match *pair {
            [(high, high_mask), (low, low_mask)] => (high << 4 | low, high_mask << 4 | low_mask),
            [(low, mask), ..] => (low, 0xf0 | mask),
            [] => (0, 0),
        }));
    }
    (!bytes.is_empty()).then_some(bytes)
}

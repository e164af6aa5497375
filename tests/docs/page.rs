//! Generates `docs/keywords.md` from the keyword tables.

use std::fmt::Write;

use vrrpd::config::{Listed, Status};

pub(crate) fn page(rows: &[Listed]) -> String {
    let mut text = String::from(HEAD);
    writeln!(text, "{}\n", count(rows)).unwrap();
    let mut blocks: Vec<&str> = Vec::new();
    for row in rows {
        if !blocks.contains(&row.block) {
            blocks.push(row.block);
        }
    }
    for block in blocks {
        let title = if block == "/" { "Root level".to_owned() } else { format!("`{block}`") };
        writeln!(text, "## {title}\n").unwrap();
        let reason = common_reason(rows, block);
        if let Some(reason) = reason {
            writeln!(text, "All refused: {reason}.\n").unwrap();
        }
        writeln!(text, "| keyword | usage | status |\n| --- | --- | --- |").unwrap();
        for row in rows.iter().filter(|row| row.block == block) {
            let usage = format!("{} {}", row.name, row.usage);
            let usage = usage.trim_end().replace('|', "\\|");
            writeln!(text, "| `{}` | `{usage}` | {} |", row.name, status(row, reason)).unwrap();
        }
        text.push('\n');
    }
    text.truncate(text.trim_end().len());
    text + "\n"
}

const HEAD: &str = "\
# Keywords

The keywords that vrrpd accepts, with their syntax. `vrrpd --list-keywords json` prints the same list. The content of a block
that has no section here is checked only for balanced braces and quotes.

- **works**: the keyword has the same effect as in keepalived, except as described in [differences.md](differences.md).
- **no effect yet**: vrrpd logs a warning and ignores the keyword, which does not affect elections, packets or traffic.
- **refused**: vrrpd does not start, because ignoring the keyword would be unsafe. `-t` and `vrrpd check` report it too.

This page is generated from `src/config/keyword/` by `UPDATE=1 cargo test --release --test docs`.

";

/// Returns the reason why the keywords of `block` are rejected, if all are rejected for the same reason.
fn common_reason(rows: &[Listed], block: &str) -> Option<&'static str> {
    let mut reasons = rows.iter().filter(|row| row.block == block).map(|row| row.refusal);
    let first = reasons.next()??;
    reasons.all(|reason| reason == Some(first)).then_some(first)
}

/// Formats a keyword's support status for the documentation. If `block_reason` is set, the reason for refusing the
/// keyword has been printed for its whole block and is not repeated.
fn status(row: &Listed, block_reason: Option<&str>) -> String {
    match row.status {
        Status::Effective => "works".to_owned(),
        Status::NoEffectYet => "no effect yet".to_owned(),
        Status::Refused if block_reason.is_some() => "refused".to_owned(),
        Status::Refused => format!("refused: {}", row.refusal.unwrap_or_default()),
    }
}

fn count(rows: &[Listed]) -> String {
    let of = |status| rows.iter().filter(|row| row.status == status).count();
    format!(
        "{} keywords: {} work, {} have no effect yet, {} are refused.",
        rows.len(),
        of(Status::Effective),
        of(Status::NoEffectYet),
        of(Status::Refused)
    )
}

//! Checks that every message quoted in `docs/troubleshooting.md` exists in the source.
//!
//! Each line of a `text` code block is a message or a part of one. Its placeholders must be where the format string has
//! its arguments.

use super::repository;

const PAGE: &str = include_str!("../../../docs/troubleshooting.md");

/// The words that stand for the variable parts of a message.
const PLACEHOLDERS: [&str; 7] = ["NAME", "ADDRESS", "MAC", "INTERFACE", "PATH", "REASON", "N"];

/// Replaces both a placeholder and a format argument, so that they compare equal.
const VARIABLE: &str = "{}";

#[test]
fn every_quoted_message_exists_in_the_source() {
    let source = product_source();
    let messages: Vec<&str> = quoted_messages().collect();
    assert!(messages.len() > 20, "the messages were not found: {messages:?}");
    let missing: Vec<&str> =
        messages.into_iter().filter(|message| !source.contains(&without_placeholders(message))).collect();
    assert!(missing.is_empty(), "docs/troubleshooting.md quotes unknown messages:\n{}", missing.join("\n"));
}

#[test]
fn a_message_matches_its_format_string_but_no_comment_or_test() {
    let source = normalize(
        r#"
        // warn!("only in a comment");
        warn!("VIP {vip} was lost after {:.1} \
               s");
        #[cfg(test)]
        mod tests {
            const LINE: &str = "only in a test";
        }"#,
    );
    assert!(source.contains(&without_placeholders("VIP ADDRESS was lost after N s")), "{source}");
    assert!(!source.contains("only in a"), "{source}");
}

fn quoted_messages() -> impl Iterator<Item = &'static str> {
    let blocks = PAGE.split("```text\n").skip(1);
    blocks.flat_map(|block| block.lines().take_while(|line| *line != "```"))
}

fn without_placeholders(message: &str) -> String {
    let is_separator = |c: char| !c.is_ascii_alphanumeric() && c != '_';
    let replace = |piece: &str| {
        let word = piece.trim_end_matches(is_separator);
        if PLACEHOLDERS.contains(&word) { piece.replacen(word, VARIABLE, 1) } else { piece.to_owned() }
    };
    message.split_inclusive(is_separator).map(replace).collect()
}

/// Returns the normalized text of all files in `src/`, except for test files.
fn product_source() -> String {
    repository::product_sources("src/**").iter().map(|path| normalize(&repository::read(path))).collect()
}

/// Removes comment lines and the test module, joins continued string literals, and replaces format arguments.
fn normalize(code: &str) -> String {
    let mut joined = String::new();
    let lines = code.lines().map(str::trim_start).take_while(|line| *line != "mod tests {");
    for line in lines.filter(|line| !line.starts_with("//")) {
        match line.strip_suffix('\\') {
            Some(continued) => joined += continued,
            None => joined.extend([line, "\n"]),
        }
    }
    let replace = |piece: &str| match piece.rsplit_once('{') {
        Some((text, argument)) if !argument.contains(char::is_whitespace) => format!("{text}{VARIABLE}"),
        _ => piece.to_owned(),
    };
    joined.split_inclusive('}').map(replace).collect()
}

#[test]
fn the_page_for_emergencies_names_every_prometheus_alert() {
    let page = repository::read("docs/emergencies.md");
    let rules = repository::read("examples/monitoring/prometheus-rules.yml");
    let alerts: Vec<&str> = rules.lines().filter_map(|line| line.trim().strip_prefix("- alert: ")).collect();
    let missing: Vec<_> = alerts.iter().filter(|alert| !page.contains(&format!("| `{alert}` |"))).collect();
    assert!(!alerts.is_empty() && missing.is_empty(), "missing: {missing:?}");
}

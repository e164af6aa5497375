//! Finds script output and URL queries in the descriptions that releases up to 0.9.0 stored without marking them.
//!
//! The wording of those releases is final, so this file never needs another phrase.

/// The phrases that describe how a program ended. A number or a time may follow, and then ": " and the output.
const RUN_ENDINGS: [&str; 5] =
    ["exited with status", "killed by signal", "timed out", "timed out after", "no exit in"];
/// Replaces the output in a description.
pub(super) const OUTPUT_HIDDEN: &str = " (output hidden; see the log)";

pub(super) fn without_secrets(stored: &str) -> String {
    let mut text = stored.to_owned();
    // Output is arbitrary text, so its end cannot be recognized, and the rest of the description goes with it.
    if let Some((colon, _)) = stored.match_indices(": ").find(|(colon, _)| ends_a_run(&stored[..*colon])) {
        text.replace_range(colon.., OUTPUT_HIDDEN);
    }
    if text.contains('?') {
        text = text.split(' ').map(without_query).collect::<Vec<_>>().join(" ");
    }
    text
}

fn ends_a_run(text: &str) -> bool {
    let without_unit = text.strip_suffix(" s").unwrap_or(text);
    let phrase = without_unit.trim_end_matches(|c| matches!(c, '0'..='9' | '.' | '-' | ' '));
    RUN_ENDINGS.iter().any(|ending| phrase.ends_with(ending))
}

fn without_query(word: &str) -> &str {
    match word.split_once('?') {
        Some((url, _)) if url.contains("://") => url,
        _ => word,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn output_is_hidden_in_the_history_of_released_versions() {
        for start in [
            "check db failed: exited with status 1",
            "check db failed: timed out after 0.5 s",
            "service db failed: monitor timed out",
            "service db failed: start was killed by signal 9",
            "MISC_CHECK db.sh: no exit in 2 s",
        ] {
            let shown = without_secrets(&format!("{start}: + PASSWORD=x"));
            assert_eq!(shown, format!("{start} (output hidden; see the log)"));
        }
    }

    #[test]
    fn only_the_query_is_removed_from_other_descriptions() {
        let text = "http://[::1]/a?key=b?c failed: timed out (no answer in 1 s); check b failed: exited with status 1; why?";
        assert_eq!(without_secrets(text), text.replace("?key=b?c", ""));
    }
}

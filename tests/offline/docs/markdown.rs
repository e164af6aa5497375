//! Formats generated Markdown.

/// The width at which prose wraps.
pub(crate) const WIDTH: usize = 120;

/// The lines around the text that only the manual page has. `--help` or `vrrpd explain` print most of that text too.
const MANUAL_PAGE_START: &str = "<!-- manual page only -->\n";
const MANUAL_PAGE_END: &str = "<!-- end -->\n";

/// Returns `page` without the text that only the manual page has.
pub(crate) fn abridged(page: &str) -> String {
    let mut parts = page.split(MANUAL_PAGE_START);
    let mut text = parts.next().unwrap().to_owned();
    for part in parts {
        let (_, after) = part.split_once(MANUAL_PAGE_END).expect("each start has an end");
        text += after.trim_start_matches('\n');
    }
    text
}

/// Fills `paragraph` to [`WIDTH`] columns. The result has no final newline.
pub(crate) fn wrap(paragraph: &str) -> String {
    wrap_with_prefix("", paragraph)
}

/// Fills `text` as one item of a list.
pub(crate) fn item(text: &str) -> String {
    wrap_with_prefix("- ", text)
}

fn wrap_with_prefix(prefix: &str, text: &str) -> String {
    let mut lines = Vec::new();
    let mut line = prefix.to_owned();
    for word in unbreakable_runs(text) {
        if line.len() > prefix.len() {
            if line.chars().count() + 1 + word.chars().count() > WIDTH {
                lines.push(std::mem::replace(&mut line, " ".repeat(prefix.len())));
            } else {
                line.push(' ');
            }
        }
        line += &word;
    }
    lines.push(line);
    lines.join("\n")
}

/// Splits `text` at spaces, except inside a code span, which a search should find in one line, and before a word that
/// would start a list, quotation or heading at the beginning of a line.
fn unbreakable_runs(text: &str) -> Vec<String> {
    let mut runs: Vec<String> = Vec::new();
    for word in text.split_whitespace() {
        let is_list_number =
            word.strip_suffix(['.', ')']).is_some_and(|number| number.parse::<u32>().is_ok());
        let is_markup =
            is_list_number || word.starts_with(['#', '>', '<']) || ["-", "+", "*"].contains(&word);
        match runs.last_mut() {
            Some(run) if is_markup || run.matches('`').count() % 2 == 1 => *run += &format!(" {word}"),
            _ => runs.push(word.to_owned()),
        }
    }
    runs
}

/// Fills each paragraph and list item of `text`. A list item starts with `- ` at the beginning of a line.
pub(crate) fn fill(text: &str) -> String {
    let mut blocks = Vec::new();
    for block in text.trim().split("\n\n") {
        let block = format!("\n{block}");
        let mut pieces = block.split("\n- ");
        blocks.extend(pieces.next().map(wrap));
        blocks.push(pieces.map(item).collect::<Vec<_>>().join("\n"));
    }
    blocks.retain(|block| !block.is_empty());
    blocks.join("\n\n")
}

/// Returns `code` as a fenced block. The result has no final newline.
pub(crate) fn fenced(language: &str, code: &str) -> String {
    format!("```{language}\n{}\n```", code.trim_end())
}

/// Returns the fragment with which a link refers to `heading`.
pub(crate) fn anchor(heading: &str) -> String {
    let kept = heading.chars().filter(|c| c.is_alphanumeric() || " -_".contains(*c));
    kept.collect::<String>().replace(' ', "-").to_lowercase()
}

/// Returns `text` with an uppercase first letter.
pub(crate) fn capitalized(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().into_iter().flat_map(char::to_uppercase).chain(letters).collect()
}

//! Formats the blocks of `keepalived.conf`.

/// Returns a block with indented entries, each of which may be another block.
pub(super) fn block(heading: &str, entries: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    let mut text = format!("{heading} {{\n");
    for entry in entries {
        for line in entry.as_ref().lines() {
            text += &format!("    {line}\n");
        }
    }
    text + "}\n"
}

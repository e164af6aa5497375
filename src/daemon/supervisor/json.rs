//! Configurations as JSON, for other versions. All go through one kind of writer: each kind would have its own code for the whole Model.

use std::io::{self, BufWriter, Write};

use serde::Serialize;

/// Piece by piece: that of thousands of instances has megabytes.
pub(super) fn write(out: &mut dyn Write, value: &impl Serialize) -> io::Result<()> {
    let out: &mut dyn Write = &mut BufWriter::new(out);
    serde_json::to_writer(&mut *out, value)?;
    out.flush()
}

/// As a whole.
pub(super) fn text(value: &impl Serialize) -> io::Result<Vec<u8>> {
    let mut text = Vec::new();
    write(&mut text, value).map(|()| text)
}

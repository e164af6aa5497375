//! The schema version and framing that all JSON replies share.

use serde::Serialize;

/// Version of the JSON schema.
pub(crate) const SCHEMA: u8 = 1;

/// Serializes a value as one line of JSON.
pub fn json_line(value: &impl Serialize) -> String {
    // The API types always serialize.
    serde_json::to_string(value).unwrap_or_default() + "\n"
}

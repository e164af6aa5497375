//! The `auth_hmac` block, which authenticates adverts with an HMAC.

use std::path::Path;
use std::time::Duration;

use vrrpd_model::config::HmacKey;
use vrrpd_model::config::HmacMode::{Enforce, Permissive, ReceiveOnly};
use vrrpd_model::units::any_bytes::{bytes_of, path_of};

use super::line::{Line, LineResult, Rejected, number};
use super::table::{Keyword, Table};
use crate::draft::{HmacDraft, InstanceDraft};
use crate::problem_kind::ProblemKind;
use crate::text::Position;

type Row = Keyword<InstanceDraft>;

pub(super) static AUTH_HMAC: Table<InstanceDraft> = Table::new(
    "vrrp_instance/auth_hmac",
    &[
        Row::words("key", "<1-255> <secret>|hex:<digits>|file:<path>", key).bare_is_error(),
        Row::words("active_key", "<1-255>", |d, l| {
            let id = l.number(1, 255)?;
            hmac(d, l).active = Some(id);
            Ok(())
        }),
        Row::words("time_window", "<1-300>", |d, l| {
            let seconds: u16 = l.number(1, 300)?;
            hmac(d, l).window = Some(Duration::from_secs(seconds.into()));
            Ok(())
        }),
        Row::words("anti_replay", "time|monotonic", |d, l| {
            hmac(d, l).monotonic = l.choice(&[("time", false), ("monotonic", true)], "time, monotonic")?;
            Ok(())
        }),
        Row::words("mode", "enforce|permissive|receive-only", |d, l| {
            let modes = [("enforce", Enforce), ("permissive", Permissive), ("receive-only", ReceiveOnly)];
            hmac(d, l).mode = l.choice(&modes, "enforce, permissive, receive-only")?;
            Ok(())
        }),
    ],
);

fn hmac<'d>(draft: &'d mut InstanceDraft, line: &Line<'_, '_>) -> &'d mut HmacDraft {
    draft.hmac.get_or_insert_with(|| HmacDraft::new(line.position()))
}

/// Parses a `key` line. The secret must never appear in an error message.
fn key(draft: &mut InstanceDraft, line: &mut Line<'_, '_>) -> LineResult {
    let [id, word, ..] = line.arguments() else { return Err(line.missing("a key ID and a secret")) };
    let (number, position): (u8, Position) = (number(id, 1, 255)?, word.position);
    if hmac(draft, line).has_key(number) {
        let problem = ProblemKind::ListedTwice { kind: "key", name: number.to_string() };
        return Err(Rejected { position: id.position, problem });
    }
    let secret = match word.strip_prefix("file:") {
        Some(path) => read_key_file(path, position, line).and_then(|text| decode(&text)),
        None => decode(&bytes_of(word)),
    };
    match secret {
        Ok(secret) => hmac(draft, line).keys.push(HmacKey { id: number, secret }),
        Err(why) => line
            .adjusted(position, format!("needs a secret of 32 to 64 bytes, but {why}; the key is ignored")),
    }
    Ok(())
}

/// Why an `auth_hmac` key cannot be used.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
enum KeyError {
    #[error("`{0}` is missing, unreadable, not a regular file or too large")]
    Unreadable(String),
    #[error("`hex:` is followed by a character that is not a hexadecimal digit")]
    NotHexadecimal,
    #[error("this secret has {0} bytes")]
    Length(usize),
}

/// Reads a key file as keepalived does. A relative path starts at the configuration file that names it, and the text
/// ends at a NUL byte.
fn read_key_file(path: &str, position: Position, line: &mut Line<'_, '_>) -> Result<Vec<u8>, KeyError> {
    let named_in = line.context.lines.physical(position);
    let directory = named_in.and_then(|physical| physical.file.parent()).unwrap_or(Path::new(""));
    let resolved = directory.join(path_of(path));
    let mut file = line.context.host.secret(&resolved);
    if file.bytes.is_none() && Path::new(path).is_relative() {
        // The first release of vrrpd looked only in the working directory.
        file = line.context.host.secret(&path_of(path));
    }
    if file.exposed {
        line.report(position, ProblemKind::ExposedSecret { path: path.to_owned() });
    }
    let mut text = file.bytes.ok_or_else(|| KeyError::Unreadable(resolved.display().to_string()))?;
    if let Some(end) = text.iter().position(|byte| *byte == 0) {
        text.truncate(end);
    }
    Ok(text)
}

/// Decodes an HMAC secret: the hexadecimal digits after `hex:`, or else the literal text, including any
/// blanks and byte order mark.
fn decode(text: &[u8]) -> Result<Vec<u8>, KeyError> {
    let secret = match text.strip_prefix(b"hex:") {
        Some(digits) => decode_hex(digits).ok_or(KeyError::NotHexadecimal)?,
        None => text.to_vec(),
    };
    if (32..=64).contains(&secret.len()) { Ok(secret) } else { Err(KeyError::Length(secret.len())) }
}

/// Decodes keepalived's hexadecimal notation. Spaces and tabs may separate bytes, and a single digit before a space or
/// at the end is a byte of its own.
fn decode_hex(text: &[u8]) -> Option<Vec<u8>> {
    let value = |digit: u8| char::from(digit).to_digit(16).and_then(|value| u8::try_from(value).ok());
    let mut bytes = Vec::new();
    let mut rest = text.iter().copied();
    while let Some(first) = rest.find(|character| !matches!(character, b' ' | b'\t')) {
        bytes.push(match rest.next() {
            None | Some(b' ') => value(first)?,
            Some(second) => value(first)? << 4 | value(second)?,
        });
    }
    Some(bytes)
}

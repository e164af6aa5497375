//! `--genhash`: computes the MD5 digest of a page with the same code that later checks it.
//!
//! As in keepalived, no failure changes the exit status, and the output goes to the same streams.

use std::fmt::Write;
use std::time::Instant;

use vrrpd_proto::balancer::{Target, UrlProbe};

use super::http;
use super::socket::connect;

/// Fetches the page and returns the text for stdout (the digest, plus the response if `verbose`) and for
/// stderr (any error). `drop_privileges` is called between connecting and reading the response.
pub fn genhash(target: &Target, probe: &UrlProbe, verbose: bool, drop_privileges: fn()) -> (String, String) {
    let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => return (String::new(), format!("{error}\n")),
    };
    let started = Instant::now();
    let (mut out, err) = runtime.block_on(fetch(target, probe, verbose, drop_privileges));
    if verbose {
        let time = started.elapsed().as_micros();
        let _ = writeln!(out, "\nGlobal response time for [{}] = {time} usecs", probe.url.path);
    }
    (out, err)
}

async fn fetch(target: &Target, probe: &UrlProbe, verbose: bool, drop_privileges: fn()) -> (String, String) {
    let stream = match connect(target).await {
        Ok(stream) => stream,
        Err(error) => return ("Connection failed\n".to_owned(), format!("{error}\n")),
    };
    drop_privileges();
    let (result, received) = http::digest(stream, target, probe).await;
    let mut out = if verbose { verbose_dump(&received) } else { String::new() };
    match result {
        Ok(digest) => {
            if verbose {
                let pairs = (0..digest.len()).step_by(2).filter_map(|at| digest.get(at..at + 2));
                let digits: Vec<u8> = pairs.filter_map(|pair| u8::from_str_radix(pair, 16).ok()).collect();
                title(&mut out, "    HTML hash resulting    ");
                bytes(&mut out, &digits);
                title(&mut out, " HTML hash final resulting ");
            }
            (out + &digest + "\n", String::new())
        }
        Err(error) => (out, format!("{error}\n")),
    }
}

/// Formats an HTTP response for verbose `--genhash` output: the header in hex and as text, then the body in hex.
fn verbose_dump(received: &[u8]) -> String {
    let (header, page) = http::parts(received);
    let mut out = String::new();
    title(&mut out, "    HTTP Header Buffer    ");
    bytes(&mut out, header);
    title(&mut out, " HTTP Header Ascii Buffer ");
    let _ = writeln!(out, "{}", String::from_utf8_lossy(header));
    title(&mut out, "        HTML Buffer        ");
    bytes(&mut out, page);
    out.push('\n');
    out
}

fn title(out: &mut String, message: &str) {
    let _ = writeln!(out, "-----------------------[{message}]-----------------------");
}

/// Appends a hex dump with 16 bytes per line: offset, bytes and ASCII characters.
fn bytes(out: &mut String, all: &[u8]) {
    for (line, piece) in all.chunks(16).enumerate() {
        let _ = write!(out, "{:04}  ", line * 16);
        for column in 0..16 {
            let byte = piece.get(column).map_or_else(|| "  ".to_owned(), |byte| format!("{byte:02x}"));
            let middle = if column == 7 { "- " } else { "" };
            let _ = write!(out, "{byte} {middle}");
        }
        let character =
            |byte: &u8| if byte.is_ascii_graphic() || *byte == b' ' { char::from(*byte) } else { '.' };
        let characters: String = piece.iter().map(character).collect();
        let _ = writeln!(out, "  {characters:16}");
    }
}

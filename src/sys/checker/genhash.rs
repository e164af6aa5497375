//! `--genhash`: the MD5 of a page, by the same eyes that compare it later.
//!
//! What stands on which stream is keepalived's, and so is that no failure changes the exit status.

use std::fmt::Write;
use std::time::Instant;

use vrrpd_proto::balancer::{HttpProbe, Target};

use super::fault::Fault;
use super::http;
use super::socket::connect;

/// The digest for stdout, with all that the server said if `verbose`; for stderr why there is none.
pub fn genhash(target: &Target, probe: &HttpProbe, verbose: bool) -> (String, String) {
    let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => return (String::new(), format!("{error}\n")),
    };
    let began = Instant::now();
    let (mut out, err) = runtime.block_on(ask(target, probe, verbose));
    if verbose {
        let time = began.elapsed().as_micros();
        let _ = writeln!(out, "\nGlobal response time for [{}] = {time} usecs", probe.url.path);
    }
    (out, err)
}

async fn ask(target: &Target, probe: &HttpProbe, verbose: bool) -> (String, String) {
    let stream = match connect(target).await {
        Ok(stream) => stream,
        Err(fault) => return ("Connection failed\n".to_owned(), words(fault)),
    };
    let (found, heard) = http::digest(stream, target, probe).await;
    let mut out = if verbose { shown(&heard) } else { String::new() };
    match found {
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
        Err(fault) => (out, words(fault)),
    }
}

fn words(fault: Fault) -> String {
    let (Fault::Server(words) | Fault::Host(words) | Fault::NoSource(words)) = fault;
    format!("{words}\n")
}

/// The header as bytes and as text, and the page as bytes.
fn shown(heard: &[u8]) -> String {
    let (header, page) = http::parts(heard);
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

fn title(out: &mut String, words: &str) {
    let _ = writeln!(out, "-----------------------[{words}]-----------------------");
}

/// Sixteen of them a line, with their place before them and their letters behind them.
fn bytes(out: &mut String, all: &[u8]) {
    for (line, piece) in all.chunks(16).enumerate() {
        let _ = write!(out, "{:04}  ", line * 16);
        for place in 0..16 {
            let byte = piece.get(place).map_or_else(|| "  ".to_owned(), |byte| format!("{byte:02x}"));
            let middle = if place == 7 { "- " } else { "" };
            let _ = write!(out, "{byte} {middle}");
        }
        let letter =
            |byte: &u8| if byte.is_ascii_graphic() || *byte == b' ' { char::from(*byte) } else { '.' };
        let letters: String = piece.iter().map(letter).collect();
        let _ = writeln!(out, "  {letters:16}");
    }
}

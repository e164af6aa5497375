//! Generates the manual pages: `vrrpd(8)` from the clap definitions, and `vrrpd.conf(5)` from the keyword
//! tables.

mod daemon;
mod file;

use clap_mangen::roff::{Roff, bold, roman};
use vrrpd::config::keywords;

use crate::assert_up_to_date;

#[test]
fn the_manual_pages_are_up_to_date() {
    assert_up_to_date("docs/man/vrrpd.8", &daemon::page());
    assert_up_to_date("docs/man/vrrpd.conf.5", &file::page(&keywords()));
}

/// Writes a section heading and its paragraphs.
fn section(roff: &mut Roff, heading: &str, paragraphs: &[&str]) {
    roff.control("SH", [heading]);
    for (index, paragraph) in paragraphs.iter().enumerate() {
        if index > 0 {
            roff.control("PP", []);
        }
        roff.text([roman(*paragraph)]);
    }
}

/// Appends a term and its definition to a manual page.
fn entry(roff: &mut Roff, term: &str, meaning: &str) {
    roff.control("TP", []);
    roff.text([bold(term)]);
    roff.text([roman(meaning)]);
}

/// Appends `text` to a manual page as a preformatted block.
fn verbatim(roff: &mut Roff, text: &str) {
    roff.control("PP", []);
    roff.control("EX", []);
    for line in text.lines() {
        roff.text([roman(line)]);
    }
    roff.control("EE", []);
}

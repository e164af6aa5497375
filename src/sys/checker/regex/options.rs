//! `regex_options`: PCRE2's compile options by name.

use pcre2::bytes::RegexBuilder;
use pcre2_sys as sys;

use crate::checker::error::ProbeError;

const OPTIONS: [(&str, u32); 24] = [
    ("allow_empty_class", sys::PCRE2_ALLOW_EMPTY_CLASS),
    ("alt_bsux", sys::PCRE2_ALT_BSUX),
    ("auto_callout", sys::PCRE2_AUTO_CALLOUT),
    ("caseless", sys::PCRE2_CASELESS),
    ("dollar_endonly", sys::PCRE2_DOLLAR_ENDONLY),
    ("dotall", sys::PCRE2_DOTALL),
    ("dupnames", sys::PCRE2_DUPNAMES),
    ("extended", sys::PCRE2_EXTENDED),
    ("firstline", sys::PCRE2_FIRSTLINE),
    ("match_unset_backref", sys::PCRE2_MATCH_UNSET_BACKREF),
    ("multiline", sys::PCRE2_MULTILINE),
    ("never_ucp", sys::PCRE2_NEVER_UCP),
    ("never_utf", sys::PCRE2_NEVER_UTF),
    ("no_auto_capture", sys::PCRE2_NO_AUTO_CAPTURE),
    ("no_auto_possess", sys::PCRE2_NO_AUTO_POSSESS),
    ("no_dotstar_anchor", sys::PCRE2_NO_DOTSTAR_ANCHOR),
    ("no_start_optimize", sys::PCRE2_NO_START_OPTIMIZE),
    ("ucp", sys::PCRE2_UCP),
    ("ungreedy", sys::PCRE2_UNGREEDY),
    ("utf", sys::PCRE2_UTF),
    ("never_backslash_c", sys::PCRE2_NEVER_BACKSLASH_C),
    ("alt_circumflex", sys::PCRE2_ALT_CIRCUMFLEX),
    ("alt_verbnames", sys::PCRE2_ALT_VERBNAMES),
    ("use_offset_limit", sys::PCRE2_USE_OFFSET_LIMIT),
];

/// A set of PCRE2 compile options.
#[derive(Clone, Copy, Debug)]
pub(in crate::checker) struct Options(u32);

impl Options {
    pub(in crate::checker) fn parse(names: &[String]) -> Result<Self, ProbeError> {
        let mut bits = 0;
        for name in names {
            let option = OPTIONS.iter().find(|(option, _)| option == name);
            bits |=
                option.ok_or_else(|| ProbeError::Host(format!("`{name}` is not a valid regex option")))?.1;
        }
        Ok(Self(bits))
    }

    /// Returns a builder with these options, if the pcre2 crate has them all. Its `utf` and `ucp` do not count: the
    /// first rejects a text with invalid UTF-8, and the second implies `utf`.
    pub(super) fn builder(self) -> Option<RegexBuilder> {
        const SUPPORTED: u32 =
            sys::PCRE2_CASELESS | sys::PCRE2_DOTALL | sys::PCRE2_EXTENDED | sys::PCRE2_MULTILINE;
        let has = |option| self.0 & option != 0;
        let mut builder = RegexBuilder::new();
        builder
            .caseless(has(sys::PCRE2_CASELESS))
            .dotall(has(sys::PCRE2_DOTALL))
            .extended(has(sys::PCRE2_EXTENDED))
            .multi_line(has(sys::PCRE2_MULTILINE));
        (!has(!SUPPORTED)).then_some(builder)
    }

    pub(super) fn bits(self) -> u32 {
        self.0
    }
}

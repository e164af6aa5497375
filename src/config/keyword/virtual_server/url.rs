//! The `url` block: one HTTP request and the expected response.

use vrrpd_model::config::virtual_server::Url;

use super::shared::set_string;
use crate::keyword::line::{Line, LineResult, expected, number};
use crate::keyword::number::status_codes;
use crate::keyword::script::words;
use crate::keyword::table::{Keyword, Table};

type Row = Keyword<UrlDraft>;

/// Number of hexadecimal digits in an MD5 digest.
const DIGEST: usize = 32;

/// A `url` block that is being parsed.
#[derive(Default)]
pub(super) struct UrlDraft {
    path: Option<String>,
    url: Url,
}

impl UrlDraft {
    /// Returns the URL, or `None` if `path` is missing.
    pub(super) fn finish(self) -> Option<Url> {
        let Self { path, url } = self;
        Some(Url { path: path?, ..url })
    }
}

const COMMON: [Row; 10] = [
    Row::words("path", "<path>", |d, l| set_string(&mut d.path, l)).secret(),
    Row::words("digest", "<32 hexadecimal digits>", digest).non_repeatable(),
    Row::words("status_code", "<code>[-<code>] ...", status_code).bare_is_allowed(),
    Row::words("virtualhost", "<name>", |d, l| set_string(&mut d.url.virtualhost, l)).bare_is_error(),
    Row::words("regex", "<pattern>", regex).bare_is_error(),
    Row::flag("regex_no_match", |d| d.url.regex_no_match = true),
    Row::words("regex_options", "<option> ...", |d, l| {
        d.url.regex_options.extend(l.arguments().iter().map(|word| word.to_string()));
        Ok(())
    })
    .bare_is_allowed(),
    // keepalived only logs invalid values of the following keywords.
    Row::words("regex_min_offset", "<number>", |d, l| {
        if let Some([offset]) = numbers(l) {
            d.url.regex_min_offset = offset;
        }
        Ok(())
    })
    .bare_is_allowed(),
    Row::words("regex_max_offset", "<number>", |d, l| {
        d.url.regex_max_offset = numbers(l).map(|[offset]| offset).or(d.url.regex_max_offset);
        Ok(())
    })
    .bare_is_allowed(),
    Row::words("regex_stack", "<start> <max>", |d, l| {
        d.url.regex_stack = numbers(l).map(|[start, most]| (start, most)).or(d.url.regex_stack);
        Ok(())
    })
    .bare_is_allowed(),
];

/// The keywords of the `url` block in `HTTP_GET`.
pub(super) static HTTP_URL: Table<UrlDraft> =
    Table::new("virtual_server/real_server/HTTP_GET/url", &[]).sharing(&[&COMMON]);

/// The keywords of the `url` block in `SSL_GET`.
pub(super) static SSL_URL: Table<UrlDraft> = Table::new(
    "virtual_server/real_server/SSL_GET/url",
    &[Row::boolean("tls_compliant", |d, yes| d.url.tls_compliant = Some(yes))],
)
.sharing(&[&COMMON]);

fn digest(draft: &mut UrlDraft, line: &mut Line<'_, '_>) -> LineResult {
    let word = line.first()?;
    if word.len() != DIGEST || !word.bytes().all(|digit| digit.is_ascii_hexdigit()) {
        return Err(expected(word, "an MD5 digest of 32 hexadecimal digits"));
    }
    draft.url.digest = Some(word.to_string());
    Ok(())
}

fn status_code(draft: &mut UrlDraft, line: &mut Line<'_, '_>) -> LineResult {
    for word in line.arguments() {
        let bad = || expected(word, "a status code from 100 to 599, or a range of them");
        draft.url.status_codes.push(status_codes(word).ok_or_else(bad)?);
    }
    Ok(())
}

/// Parses `regex`: one word, in single or double quotes. The checker process compiles the pattern.
fn regex(draft: &mut UrlDraft, line: &mut Line<'_, '_>) -> LineResult {
    let rest = line.rest();
    let cut_off = rest.chars().rev().take_while(|last| *last == '\\').count() % 2 == 1;
    let words = words(rest).map_err(|_| expected(rest, "a pattern with balanced quotes"))?;
    let (Some(pattern), None, false) = (words.first(), words.get(1), cut_off) else {
        return Err(expected(rest, "one pattern, quoted if it contains spaces, that does not end in \\"));
    };
    if draft.url.regex.replace(pattern.clone()).is_some() {
        line.adjusted(line.position(), "is set more than once; the last value is used");
    }
    Ok(())
}

/// Parses the first `COUNT` arguments as numbers. Warns and returns `None` if that fails.
fn numbers<const COUNT: usize>(line: &mut Line<'_, '_>) -> Option<[u32; COUNT]> {
    let given = line.arguments().iter().take(COUNT);
    let found: Vec<u32> = given.filter_map(|word| number(word, 0, i64::from(u32::MAX)).ok()).collect();
    let found = found.try_into().ok();
    if found.is_none() {
        line.warn(line.position(), "needs numeric arguments; the line is ignored");
    }
    found
}

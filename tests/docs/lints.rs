//! Generates `docs/lints.md` from the lint catalogue.

use std::fmt::Write;

use vrrpd_config::lint::{ALL, Lint, READING};

const HEAD: &str = "\
# Lints

`vrrpd check` also reports configurations that are valid but will not fail over correctly. These lints never change what the daemon
accepts. They are warnings, which change the exit status only with `--deny CODE` or `--deny warnings`. The exception is
`vrrpd check --cluster`, which reports differences that cause split brain as errors and exits with status 5.

`--allow CODE` suppresses a lint, and so does the comment `# vrrpd: allow CODE` on the same line or the line above.
`vrrpd explain CODE` prints an entry of this page, and `vrrpd explain` lists the codes.

This page is generated from `src/config/lint/` by `UPDATE=1 cargo test --release --test docs`.
";

const READ: &str = "
## Errors and warnings of the configuration reader

These codes cover the errors that keepalived reports, and mistakes that it silently ignores. The exit status is that of
`keepalived -t`.
";

pub(crate) fn page() -> String {
    let lints = "\n## Failover lints\n";
    [HEAD, lints, &entries(ALL), READ, &entries(READING)].concat()
}

fn entries(lints: &[Lint]) -> String {
    let mut text = String::new();
    for Lint { code, title, why, example, remedy } in lints {
        write!(text, "\n### {code}\n\n**{title}.** {why}\n\n```\n{example}\n```\n\n{remedy}\n").unwrap();
    }
    text
}

//! Generates `docs/lints.md` from the lint catalogue.

use std::fmt::Write;

use vrrpd_config::lint::{ALL, Lint, READING};

const HEAD: &str = "\
# Lints

`vrrpd --check-config` also finds what is valid and yet will not fail over, or will fight. It changes nothing of what a daemon
accepts, and no exit status unless `--deny CODE` or `--deny warnings` asks for it: each finding is a warning. `--allow CODE` is silent about one, and so is
the comment `# vrrpd: allow CODE` at the line or above it. `vrrpd --explain CODE` prints what stands here, which is made from
`src/config/lint/` by `UPDATE=1 cargo test --release --test keywords`.
";

const READ: &str = "
## Found while the file is read

Faults as keepalived reports them, and what it silently ignores. Each message says what is wrong in its line and what
follows; the exit status is keepalived's. Here is what the codes have in common.
";

pub(crate) fn page() -> String {
    let habits = "\n## Valid, and yet it will not fail over\n";
    [HEAD, habits, &entries(ALL), READ, &entries(READING)].concat()
}

fn entries(lints: &[Lint]) -> String {
    let mut text = String::new();
    for Lint { code, title, why, example, remedy } in lints {
        write!(text, "\n### {code}\n\n**{title}.** {why}\n\n```\n{example}\n```\n\n{remedy}\n").unwrap();
    }
    text
}

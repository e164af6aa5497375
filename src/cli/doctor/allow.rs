//! Removes the findings that `--allow` or a `# vrrpd: allow` comment suppresses.

use std::cell::LazyCell;

use vrrpd_config::lint::name_of_service;
use vrrpd_config::{FileSource, Outline, Request};
use vrrpd_doctor::{Code, Report};

use crate::cli::allow_comments::AllowComments;

/// Removes the suppressed findings. A comment applies to the block or the finding on its line or the next.
pub(super) fn apply(report: &mut Report, allowed: &[Code], source: &Request<'_>) {
    let files = FileSource::default();
    let outline = LazyCell::new(|| Outline::of(source, &files));
    let mut comments = AllowComments::new(&files);
    let mut is_allowed = |code: Code, block: &str, name: &str| {
        allowed.contains(&code)
            || outline
                .warning(code.as_str(), (block, name, ""), "")
                .is_some_and(|place| comments.allow(&place))
    };
    for instance in &mut report.instances {
        instance.findings.retain(|finding| !is_allowed(finding.code, "vrrp_instance", &instance.name));
    }
    report
        .servers
        .retain(|one| !is_allowed(one.finding.code, "virtual_server", &name_of_service(&one.service)));
    for findings in [&mut report.migration, &mut report.migration_notes] {
        findings.retain(|one| {
            let code = one.finding.code;
            !allowed.contains(&code)
                && !comments.allow_at(&one.file.as_path().into(), one.line, code.as_str())
        });
    }
}

//! Runs the lints of one node, and finds the line of each result.

use std::cell::LazyCell;
use std::collections::HashSet;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::sync::Arc;

use vrrpd_config::lint::{self, Finding, name_of_service};
use vrrpd_config::{FileSource, Outline, Problem, Reading, Request, Severity};
use vrrpd_model::config::virtual_server::Checker;
use vrrpd_model::config::{Authentication, Model, VrrpInstance};
use vrrpd_sys::checker::pattern_error;

/// The directory below which the permissions of configuration files are linted. A file elsewhere may be a copy with
/// other permissions than the installed one.
const SYSTEM_CONFIG_DIR: &str = "/etc";

/// Returns the lint warnings for the configuration that `request` has read from `source`.
pub(super) fn run(request: &Request<'_>, source: &FileSource, reading: &Reading) -> Vec<Problem> {
    let Some(model) = &reading.model else { return Vec::new() };
    // The outline parses the whole configuration again.
    let outline = LazyCell::new(|| Outline::of(request, source));
    let mut warnings = Vec::new();
    if has_password(model) && request.file.starts_with(SYSTEM_CONFIG_DIR) && outline.files().any(is_readable)
    {
        let text = "the configuration contains a password and is world-readable; run `chmod 600` on it";
        warnings.extend(outline.warning("readable-password", ("", "", ""), text));
    }

    let mut findings = lint::lint(model);
    findings.extend(invalid_patterns(model));
    if reading.problems.iter().any(|problem| problem.code == "undefined") {
        // The line that was meant to track the script has its own error.
        findings.retain(|finding| !is_untracked(finding));
    } else if findings.iter().any(is_untracked) {
        remove_scripts_of_other_nodes(&mut findings, &outline);
    }
    // An error explains better why nothing is left to run.
    if reading.problems.iter().all(|problem| problem.severity == Severity::Warning) {
        findings.extend(lint::nothing_to_run(model));
    }
    warnings.extend(findings.iter().filter_map(|finding| warning(&outline, finding)));
    warnings
}

fn is_untracked(finding: &Finding) -> bool {
    matches!(finding.code, lint::UNTRACKED_CHECK | lint::UNUSED_CHECK)
}

/// Removes the warnings about untracked scripts that another node's `@ID` line refers to.
fn remove_scripts_of_other_nodes(findings: &mut Vec<Finding>, outline: &Outline) {
    let lines = outline
        .conditional_lines()
        .filter(|line| !line.contains("vrrp_script") && !line.contains("vrrp_track_process"));
    let words: HashSet<&str> = lines.flat_map(str::split_whitespace).collect();
    findings.retain(|finding| !is_untracked(finding) || !words.contains(finding.name.as_str()));
}

/// Returns a lint warning for each `regex` of an `HTTP_GET` that does not compile. This lint is separate from the others
/// because the configuration crate does not link PCRE2.
pub(crate) fn invalid_patterns(model: &Model) -> Vec<Finding> {
    let mut findings = Vec::new();
    for server in &model.virtual_servers {
        for real in &server.real_servers {
            for checker in &real.checkers {
                let Checker::Http(check) = checker else { continue };
                findings.extend(check.urls.iter().filter_map(pattern_error).map(|reason| Finding {
                    code: "unusable-regex",
                    block: "virtual_server",
                    name: name_of_service(&server.service),
                    keyword: "real_server",
                    text: format!(
                        "{reason}; the check of real server {} {} ignores the response body",
                        real.address, real.port
                    ),
                }));
            }
        }
    }
    findings
}

/// Converts lint findings to warnings with file and line.
pub(super) fn locate<'f>(
    request: &Request<'_>,
    source: &FileSource,
    findings: impl IntoIterator<Item = &'f Finding>,
) -> Vec<Problem> {
    let outline = LazyCell::new(|| Outline::of(request, source));
    findings.into_iter().filter_map(|finding| warning(&outline, finding)).collect()
}

fn warning(outline: &Outline, finding: &Finding) -> Option<Problem> {
    outline.warning(finding.code, (finding.block, &finding.name, finding.keyword), &finding.text)
}

fn has_password(model: &Model) -> bool {
    let is_secret = |instance: &Arc<VrrpInstance>| {
        matches!(instance.authentication, Authentication::Pass(_) | Authentication::Ah(_))
    };
    // Fence agents use several names for the password parameter. `password_script` holds a path, not a
    // password.
    let is_password = |(name, _): &(String, String)| name.ends_with("password") || name.ends_with("passwd");
    let fences = model.takeovers.iter().filter_map(|one| one.fence.as_ref());
    model.instances.iter().any(is_secret)
        || fences.flat_map(|fences| &fences.nodes).any(|node| node.params.iter().any(is_password))
}

fn is_readable(file: &Path) -> bool {
    fs::metadata(file).is_ok_and(|found| found.permissions().mode() & 0o004 != 0)
}

#[cfg(test)]
mod tests {
    use vrrpd_config::read;

    use super::*;
    use crate::cli::check::tests::FILE;

    #[test]
    fn a_bmc_password_counts_as_a_password() {
        for (param, is_secret) in [
            ("password secret", true),
            ("passwd secret", true),
            ("snmp_priv_passwd secret", true),
            ("password_script /bin/secret", false),
        ] {
            let fence = |node| {
                format!(
                    "fence node{node} {{\n agent fence_x\n params {{\n ip 10.9.0.{node}\n {param}\n }}\n }}\n"
                )
            };
            let text = FILE.replace("interface", "state BACKUP\n nopreempt\n interface")
                + "vrrp_service fs {\n agent /bin/true\n }\nvrrp_takeover a {\n services {\n fs\n }\n lease {\n \
                   etcd http://127.0.0.1:2379\n on_store_loss release\n }\n"
                + &fence(1)
                + &fence(2)
                + "}\n";
            let file = tempfile::NamedTempFile::new().unwrap();
            fs::write(file.path(), text).unwrap();
            let model = read(&Request::offline(file.path())).model.unwrap();
            assert_eq!(model.takeovers[0].fence.as_ref().map(|fences| fences.nodes.len()), Some(2));
            assert_eq!(has_password(&model), is_secret, "{param}");
        }
    }
}

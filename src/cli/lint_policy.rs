//! Adds lint warnings to the output of `--check-config`, and applies `--allow`, `--deny` and `# vrrpd: allow`
//! comments.

use std::ffi::OsString;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::sync::Arc;

use vrrpd_config::lint::{self, Finding, name_of_service};
use vrrpd_config::{Outline, Problem, Request, Severity};
use vrrpd_model::config::virtual_server::Checker;
use vrrpd_model::config::{Authentication, Model, VrrpInstance};
use vrrpd_model::text::{nearest, visible};
use vrrpd_sys::checker::pattern_error;

use super::allow_comments::AllowComments;
use crate::exit::Exit;

/// The argument of `--deny` that matches every warning.
const WARNINGS: &str = "warnings";
/// The directory below which the permissions of configuration files are linted. A file elsewhere may be a copy with
/// other permissions than the installed one.
const SYSTEM_CONFIG_DIR: &str = "/etc";

/// The diagnostic codes given to `--allow` and `--deny`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LintPolicy {
    allowed: Vec<String>,
    denied: Vec<String>,
}

/// `--allow` or `--deny` was given a code that does not exist.
#[derive(Debug, thiserror::Error)]
#[error("{option}: unknown code `{}`; {}", visible(code), match similar {
    Some(code) => format!("did you mean `{code}`?"),
    None => "run `vrrpd explain` to list the codes".to_owned(),
})]
pub(super) struct UnknownCode {
    option: &'static str,
    code: String,
    similar: Option<&'static str>,
}

impl LintPolicy {
    /// Parses the comma-separated codes given to `--allow` and `--deny`.
    pub(super) fn new(allowed: &[OsString], denied: &[OsString]) -> Result<Self, UnknownCode> {
        Ok(Self {
            allowed: parse_codes("--allow", allowed, &[])?,
            denied: parse_codes("--deny", denied, &[WARNINGS])?,
        })
    }

    /// Runs the lints on a configuration and adds their warnings to `problems`. Then removes the warnings
    /// that the user has suppressed.
    pub(super) fn run_lints(
        &self,
        request: &Request<'_>,
        model: Option<&Model>,
        problems: &mut Vec<Problem>,
    ) {
        let mut findings = model.map(lint::lint).unwrap_or_default();
        findings.extend(model.into_iter().flat_map(invalid_patterns));
        // An error explains better why nothing is left to run.
        if problems.iter().all(|problem| problem.severity == Severity::Warning) {
            findings.extend(model.and_then(lint::nothing_to_run));
        }
        let is_exposed = model.is_some_and(has_password) && request.file.starts_with(SYSTEM_CONFIG_DIR);
        if is_exposed {
            let outline = Outline::of(request);
            if outline.files().any(is_readable) {
                let text =
                    "the configuration contains a password and is world-readable; run `chmod 600` on it";
                problems.extend(outline.warning("readable-password", ("", "", ""), text));
            }
        }
        self.add_findings(request, findings.iter(), problems);
    }

    /// Adds `findings` to `problems`, with their file and line. Then removes the warnings that the user has
    /// suppressed.
    pub(super) fn add_findings<'f>(
        &self,
        request: &Request<'_>,
        findings: impl Iterator<Item = &'f Finding>,
        problems: &mut Vec<Problem>,
    ) {
        problems.extend(locate(request, findings));
        let mut comments = AllowComments::default();
        problems
            .retain(|problem| problem.severity == Severity::Error || !self.allows(problem, &mut comments));
    }

    /// Converts lint findings to errors with file and line, omitting those that the user has suppressed.
    pub(super) fn errors<'f>(
        &self,
        request: &Request<'_>,
        findings: impl Iterator<Item = &'f Finding>,
    ) -> Vec<Problem> {
        let mut comments = AllowComments::default();
        let kept =
            locate(request, findings).into_iter().filter(|problem| !self.allows(problem, &mut comments));
        kept.map(|problem| Problem { severity: Severity::Error, ..problem }).collect()
    }

    fn allows(&self, problem: &Problem, comments: &mut AllowComments) -> bool {
        self.allowed.iter().any(|code| code == problem.code) || comments.allow(problem)
    }

    /// Returns the exit status after `--deny`: 5 if `status` is 0 and a denied problem is present, else
    /// `status`.
    pub(super) fn status(&self, status: Exit, problems: &[Problem]) -> Exit {
        let is_denied = |problem: &Problem| {
            let is_warning = problem.severity == Severity::Warning;
            self.denied.iter().any(|code| code == problem.code || (is_warning && code == WARNINGS))
        };
        if status == Exit::Success && problems.iter().any(is_denied) { Exit::Reported } else { status }
    }
}

/// Splits the comma-separated arguments of `--allow` or `--deny` into diagnostic codes. `extra` lists the
/// values that the option accepts besides those codes.
fn parse_codes(
    option: &'static str,
    args: &[OsString],
    extra: &[&'static str],
) -> Result<Vec<String>, UnknownCode> {
    let valid = || lint::all().map(|lint| lint.code).chain(extra.iter().copied());
    let mut codes = Vec::new();
    for arg in args {
        codes.extend(arg.to_string_lossy().split(',').map(str::to_owned));
    }
    match codes.iter().find(|code| valid().all(|other| other != *code)) {
        Some(code) => Err(UnknownCode { option, code: code.clone(), similar: nearest(code, valid()) }),
        None => Ok(codes),
    }
}

/// Returns a lint warning for each `regex` of an `HTTP_GET` that does not compile. This lint is separate from the others
/// because the configuration crate does not link PCRE2.
pub(super) fn invalid_patterns(model: &Model) -> Vec<Finding> {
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
pub(super) fn locate<'f>(request: &Request<'_>, findings: impl Iterator<Item = &'f Finding>) -> Vec<Problem> {
    let mut findings = findings.peekable();
    if findings.peek().is_none() {
        return Vec::new();
    }
    let outline = Outline::of(request);
    let warning = |one: &Finding| outline.warning(one.code, (one.block, &one.name, one.keyword), &one.text);
    findings.filter_map(warning).collect()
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

    const FILE: &str = "vrrp_instance a {\n interface eth0\n virtual_router_id 1\n version 3\n advert_int 0.01\n \
                        virtual_ipaddress {\n 10.0.0.1/24\n }\n}\n";

    fn check(text: &str, allowed: &str, denied: &str) -> (Vec<String>, u8) {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("keepalived.conf");
        fs::write(&file, text).unwrap();
        let codes = |codes: &str| {
            codes.split(' ').filter(|code| !code.is_empty()).map(OsString::from).collect::<Vec<_>>()
        };
        let policy = LintPolicy::new(&codes(allowed), &codes(denied)).unwrap();
        let request = Request::offline(&file);
        let reading = read(&request);
        let mut problems = reading.problems.clone();
        policy.run_lints(&request, reading.model.as_ref(), &mut problems);
        let places =
            problems.iter().map(|problem| format!("{}:{}:{}", problem.line, problem.column, problem.code));
        (places.collect(), policy.status(Exit::from(reading.exit_status()), &problems).code())
    }

    #[test]
    fn lints_point_at_their_keyword_and_fail_the_check_when_denied() {
        let found = vec!["5:2:short-interval".to_owned()];
        assert_eq!(check(FILE, "", ""), (found.clone(), 0));
        assert_eq!(check(FILE, "", "short-interval"), (found.clone(), 5));
        assert_eq!(check(FILE, "", "warnings"), (found.clone(), 5));
        assert_eq!(check(FILE, "", "address-twice"), (found, 0));
        assert_eq!(check(FILE, "short-interval", "warnings"), (vec![], 0));
    }

    #[test]
    fn a_configuration_with_nothing_to_run_fails_when_warnings_are_denied() {
        for text in ["", "# comment\n", "global_defs {\n router_id lb1\n}\n"] {
            let found = vec!["0:0:nothing-to-run".to_owned()];
            assert_eq!(check(text, "", ""), (found.clone(), 0));
            assert_eq!(check(text, "", "warnings"), (found, 5));
            assert_eq!(check(text, "nothing-to-run", "warnings"), (vec![], 0));
        }
    }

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

    #[test]
    fn a_comment_allows_a_lint_on_its_line_and_the_next() {
        for comment in [
            " advert_int 0.01 # vrrpd: allow short-interval",
            " # vrrpd: allow short-interval, address-twice\n advert_int 0.01",
        ] {
            assert_eq!(
                check(&FILE.replace(" advert_int 0.01", comment), "", "warnings"),
                (vec![], 0),
                "{comment}"
            );
        }
    }

    #[test]
    fn an_invalid_regex_is_reported_at_its_real_server() {
        let file = |regex: &str| {
            let check = format!("HTTP_GET {{\n url {{\n path /\n regex {regex}\n }}\n }}");
            let server =
                "virtual_server 10.0.0.1 80 {\n delay_loop 9\n lb_algo rr\n lb_kind NAT\n protocol TCP\n";
            format!("{server} real_server 10.0.1.1 80 {{\n {check}\n }}\n}}\n")
        };
        assert_eq!(check(&file("a(b"), "", ""), (vec!["6:2:unusable-regex".to_owned()], 0));
        assert_eq!(check(&file("a(b)"), "", ""), (vec![], 0));
    }

    #[test]
    fn an_unknown_code_gets_a_suggestion() {
        let wrong = LintPolicy::new(&[], &["short-intervall".into()]).unwrap_err();
        assert_eq!(
            wrong.to_string(),
            "--deny: unknown code `short-intervall`; did you mean `short-interval`?"
        );
    }
}

//! The formats for CI systems: SARIF 2.1.0, GitHub annotations and GitLab Code Quality reports.

use std::collections::{BTreeSet, HashMap};
use std::env;
use std::path::{Component, PathBuf};

use md5::{Digest, Md5};
use serde_json::{Value, json};
use vrrpd_config::{Problem, Severity, lint};
use vrrpd_model::text::visible_path;

use super::Diagnostic;

/// Returns the path of the configuration file that has the problem, relative to the working directory. The
/// path is never absolute, so that reports do not depend on the machine.
fn path(problem: &Problem) -> String {
    let file = &*problem.file;
    let relative = env::current_dir().ok().and_then(|here| file.strip_prefix(here).ok()).unwrap_or(file);
    // GitLab accepts neither an absolute path nor a leading `./`.
    let components =
        relative.components().filter(|part| !matches!(part, Component::RootDir | Component::CurDir));
    visible_path(&components.collect::<PathBuf>())
}

/// Returns the message of a configuration problem, followed by its "did you mean" suggestion if it has one.
/// The `-t` format, which tools parse, uses the same text.
pub(super) fn text(problem: &Problem) -> String {
    match &problem.suggestion {
        Some(similar) => format!("{}; did you mean `{similar}`?", problem.text),
        None => problem.text.clone(),
    }
}

/// Renders configuration problems as a SARIF log.
pub(super) fn sarif(problems: &[Problem]) -> String {
    let codes: BTreeSet<&str> = problems.iter().map(|problem| problem.code).collect();
    let rule = |code: &&str| match lint::find(code) {
        Some(lint) => json!({
            "id": code, "shortDescription": sarif_message(lint.title), "fullDescription": sarif_message(lint.why),
            "help": sarif_message(lint.remedy),
        }),
        None => json!({"id": code}),
    };
    let result = |problem: &Problem| {
        let mut location = json!({"artifactLocation": {"uri": uri(&path(problem))}});
        if problem.line > 0 {
            location["region"] = json!({"startLine": problem.line, "startColumn": problem.column});
        }
        json!({
            "ruleId": problem.code, "level": problem.severity.to_string(), "message": sarif_message(&text(problem)),
            "locations": [{"physicalLocation": location}],
        })
    };
    let document = json!({
        "$schema": "https://json.schemastore.org/sarif-2.1.0.json",
        "version": "2.1.0",
        "runs": [{
            "tool": {"driver": {
                "name": "vrrpd", "version": env!("CARGO_PKG_VERSION"), "rules": codes.iter().map(rule).collect::<Vec<_>>(),
            }},
            "columnKind": "unicodeCodePoints",
            "results": problems.iter().map(result).collect::<Vec<_>>(),
        }],
    });
    pretty(&document)
}

/// Returns a SARIF message object. A single brace would begin a placeholder (SARIF 2.1.0, section 3.11.5).
fn sarif_message(text: &str) -> Value {
    json!({"text": text.replace('{', "{{").replace('}', "}}")})
}

/// Percent-encodes a path as a URI reference (RFC 3986).
fn uri(path: &str) -> String {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~/".contains(&byte);
    let encode =
        |byte: u8| if is_plain(byte) { char::from(byte).to_string() } else { format!("%{byte:02X}") };
    path.bytes().map(encode).collect()
}

/// Renders one GitHub Actions workflow command for each problem.
pub(super) fn github(problems: &[Problem]) -> String {
    let escaped = |text: &str| text.replace('%', "%25").replace('\r', "%0D").replace('\n', "%0A");
    let property = |text: &str| escaped(text).replace(':', "%3A").replace(',', "%2C");
    let line = |problem: &Problem| {
        let location = match problem.line {
            0 => String::new(),
            line => format!(",line={line},col={}", problem.column),
        };
        let (file, text) = (property(&path(problem)), escaped(&text(problem)));
        format!("::{} file={file}{location},title={}::{text}\n", problem.severity, problem.code)
    };
    problems.iter().map(line).collect()
}

/// Renders a GitLab Code Quality report.
pub(super) fn gitlab(diagnostics: &[Diagnostic]) -> String {
    let mut times: HashMap<String, u32> = HashMap::new();
    let entry = |diagnostic: &Diagnostic| {
        let problem = diagnostic.problem();
        // The fingerprint omits the line number, so that it stays the same when lines are inserted above.
        let what = format!("{}\n{}\n{}", path(problem), problem.code, problem.text);
        let time = times.entry(what.clone()).or_default();
        *time += 1;
        let digest = Md5::digest(format!("{what}\n{time}"));
        let fingerprint: String = digest.iter().map(|byte| format!("{byte:02x}")).collect();
        json!({
            "description": text(&diagnostic.annotated()), "check_name": problem.code,
            "fingerprint": fingerprint,
            "severity": if problem.severity == Severity::Error { "major" } else { "minor" },
            "location": {"path": path(problem), "lines": {"begin": problem.line.max(1)}},
        })
    };
    pretty(&Value::Array(diagnostics.iter().map(entry).collect()))
}

fn pretty(document: &Value) -> String {
    // Strings and numbers always serialize.
    serde_json::to_string_pretty(document).unwrap_or_default() + "\n"
}

#[cfg(test)]
mod tests {
    use vrrpd_config::{Request, read};

    use super::*;
    use crate::cli::{MessageFormat, render_problems};

    fn problems() -> Vec<Problem> {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("a b,c.conf");
        std::fs::write(&file, "global_defs {\n  router_od 100%\n  router_od 5\n}\n").unwrap();
        read(&Request::offline(&file)).problems
    }

    #[test]
    fn a_path_has_no_leading_dot() {
        let problem = Problem { file: std::path::Path::new("./lb1/./k.conf").into(), ..problems().remove(0) };
        assert_eq!(path(&problem), "lb1/k.conf");
    }

    #[test]
    fn each_ci_format_has_the_location_and_no_absolute_path() {
        let problems = problems();
        let sarif: Value = serde_json::from_str(&sarif(&problems)).unwrap();
        let result = &sarif["runs"][0]["results"][0];
        assert_eq!(result["locations"][0]["physicalLocation"]["region"]["startLine"], 2);
        assert_eq!((&result["ruleId"], &result["level"]), (&json!("unknown-keyword"), &json!("error")));
        let uri = result["locations"][0]["physicalLocation"]["artifactLocation"]["uri"].as_str().unwrap();
        assert!(uri.ends_with("/a%20b%2Cc.conf") && !uri.starts_with('/'), "{uri}");
        let github = github(&problems);
        let line = github.lines().next().unwrap();
        assert!(
            line.starts_with("::error file=")
                && line.contains("a b%2Cc.conf,line=2,col=3,title=unknown-keyword::"),
            "{line}"
        );
        let gitlab: Value =
            serde_json::from_str(&render_problems(&problems, MessageFormat::GitLab, false)).unwrap();
        assert_eq!(gitlab[1]["location"]["lines"]["begin"], 3);
        assert_ne!(gitlab[0]["fingerprint"], gitlab[1]["fingerprint"]);
    }

    #[test]
    fn sarif_messages_double_their_braces() {
        assert_eq!(sarif_message("a `{` without `}`"), json!({"text": "a `{{` without `}}`"}));
    }
}

//! The forms in which the daemon shows a configuration problem outside its log.

use vrrpd_model::text::may_contain_arguments;

use crate::disclosure::{Disclosure, is_keyword};
use crate::enforcement::Enforcement;
use crate::problem::{Classification, Problem, Severity};
use crate::secrets::MASK;

/// A configuration problem, with what may be shown of it.
#[derive(Clone, Copy, Debug)]
pub struct ConfigDiagnostic<'r> {
    problem: &'r Problem,
    enforcement: Enforcement,
    disclosure: &'r Disclosure,
}

impl<'r> ConfigDiagnostic<'r> {
    /// A problem without a classification fails the check, rejects a reload and counts as secret.
    pub(crate) fn new(problem: &'r Problem, classification: Option<&'r Classification>) -> Self {
        match classification {
            Some(known) => Self { problem, enforcement: known.enforcement, disclosure: &known.disclosure },
            None => Self {
                problem,
                enforcement: Enforcement::FailsCheckAndReload,
                disclosure: &Disclosure::CodeOnly,
            },
        }
    }

    /// Returns the problem, whose message may quote a secret.
    pub fn problem(&self) -> &'r Problem {
        self.problem
    }

    /// Whether the daemon rejects a reload that adds the problem.
    pub fn rejects_reload(&self) -> bool {
        self.enforcement.rejects_reload()
    }

    /// Whether the node does not do what the author of the configuration evidently meant.
    pub fn fails_check(&self) -> bool {
        self.enforcement.fails_check()
    }

    /// Whether only the code of the problem is public.
    pub fn is_hidden(&self) -> bool {
        *self.disclosure == Disclosure::CodeOnly
    }

    /// Returns the message for the status, which every local user can read.
    pub fn public_message(&self) -> String {
        let Problem { code, text, suggestion, .. } = self.problem;
        match (self.disclosure, suggestion) {
            (Disclosure::Message, Some(word)) => format!("{text} (did you mean `{word}`?)"),
            (Disclosure::Message, None) => text.clone(),
            (Disclosure::Summary(summary), _) => summary.clone(),
            (Disclosure::CodeOnly, _) => {
                format!("{code} (details hidden because the line may contain a secret)")
            }
        }
    }

    /// Formats the problem for the operator who runs `vrrpd reload`. Deployment tools record that output, so a
    /// message that is not public quotes only keywords and paths.
    pub fn reply_line(&self, severity: Severity) -> String {
        let problem = self.problem;
        if *self.disclosure == Disclosure::Message {
            return Problem { severity, ..problem.clone() }.to_string();
        }

        let line = problem.excerpt.as_ref().map_or("", |excerpt| &excerpt.line);
        let mut parts = Vec::new();
        for (index, part) in problem.text.split('`').enumerate() {
            let is_quoted = index % 2 == 1;
            parts.push(if is_quoted && may_be_secret(part, line) { "..." } else { part });
        }

        let suggestion = problem.suggestion.clone().filter(|word| !may_contain_arguments(word));
        Problem { text: parts.join("`"), suggestion, severity, ..problem.clone() }.to_string()
    }
}

/// Whether `word`, which a message quotes, is a value from the configuration's `line`.
fn may_be_secret(word: &str, line: &str) -> bool {
    let is_path = word.starts_with('/') && !may_contain_arguments(word);
    let is_syntax = is_keyword(word) || matches!(word, "\"" | "{" | "}");
    // A word that has been masked, escaped or expanded is no longer found in its line.
    let is_from_line = line.contains(word) || word.contains([MASK, '\\']) || line.contains('$');
    is_from_line && !is_path && !is_syntax
}

#[cfg(test)]
mod tests {
    use crate::{Request, Severity, read};

    /// Returns both forms of each problem on line 2 of `text`.
    fn messages(text: &str) -> String {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), text).unwrap();

        let mut messages = Vec::new();
        for diagnostic in read(&Request::offline(file.path())).diagnostics() {
            if diagnostic.problem().line == 2 {
                messages.extend([diagnostic.reply_line(Severity::Error), diagnostic.public_message()]);
            }
        }
        messages.join("\n")
    }

    fn messages_in_script(line: &str) -> String {
        messages(&format!("vrrp_script db {{\n{line}\n}}\n"))
    }

    #[test]
    fn the_values_of_a_secret_keyword_are_hidden_however_harmless_the_line_looks() {
        for text in [
            "vrrp_service db { params {\npin 1 hunter2\n}\n}\n",
            "vrrp_instance web { auth_hmac {\nmode hunter2\n}\n}\n",
            "SSL {\nhunter2\n}\n",
            "vrrp_sync_group both { group {\nnotify_master \"/bin/true hunter2\"\n}\n}\n",
        ] {
            let shown = messages(text);
            assert!(!shown.is_empty() && !shown.contains("hunter2"), "{text}: {shown}");
        }
    }

    #[test]
    fn free_text_is_hidden_by_default() {
        for check in ["UDP_CHECK {\npayload hunter2\n}", "HTTP_GET { url {\nregex hunter2 x\n}\n}"] {
            let text =
                format!("virtual_server 192.0.2.1 80 {{ real_server 192.0.2.2 80 {{ {check}\n}}\n}}\n");
            let shown = messages(&text);
            assert!(!shown.is_empty() && !shown.contains("hunter2"), "{check}: {shown}");
        }
    }

    #[test]
    fn no_part_of_a_value_that_may_be_secret_is_quoted() {
        let lines = [
            "interval https://10.0.0.9/hunter2",
            "interval https://u:x@10.0.0.9/hunter2",
            "interval https://10.0.0.9/hunter2\u{7}",
            "interval REDISCLI_AUTH=hunter2",
            "probe htp://10.0.0.9/hunter2?k=x",
            "probe 10.0.0.9/hunter2",
        ];
        let texts = lines.map(messages_in_script);
        assert!(texts.iter().all(|text| text.contains("`...`") && !text.contains("hunter2")), "{texts:#?}");
    }

    #[test]
    fn ordinary_values_and_suggested_keywords_are_quoted() {
        for (line, expected) in [
            ("probe tcp db.example.com:80", "db.example.com"),
            ("interval stopwatch", "`stopwatch`"),
            ("probe http://127.0.0.1/ staus 200", "`staus`"),
            ("script \"/bin/true", "missing closing `\"`"),
            ("scirpt /bin/passwd", "did you mean `script`?"),
        ] {
            let text = messages_in_script(line);
            assert!(text.contains(expected), "{text}");
        }
    }
}

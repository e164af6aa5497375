//! The `human` format: shows the source line with the error underlined, and any related location.

use std::path::Path;

use annotate_snippets::renderer::DecorStyle;
use annotate_snippets::{Annotation, AnnotationKind, Group, Level, Origin, Renderer, Snippet};
use vrrpd_config::{Excerpt, Problem, Severity};
use vrrpd_model::text::{visible, visible_path};

/// Source lines longer than this are truncated around the underlined part.
const WIDTH: usize = 120;

/// Renders all problems, separated by empty lines.
pub(super) fn render(problems: &[Problem], colours: bool) -> String {
    let renderer = if colours { Renderer::styled() } else { Renderer::plain() };
    let renderer = renderer.decor_style(DecorStyle::Ascii).term_width(WIDTH);
    let texts: Vec<String> = problems.iter().map(|problem| renderer.render(&[group(problem)])).collect();
    if texts.is_empty() { String::new() } else { texts.join("\n\n") + "\n" }
}

fn group(problem: &Problem) -> Group<'_> {
    let level = match problem.severity {
        Severity::Error => Level::ERROR,
        Severity::Warning => Level::WARNING,
    };
    let group = Group::with_title(level.primary_title(problem.text.as_str()).id(problem.code));

    let group = match &problem.excerpt {
        Some(excerpt) => {
            let label = problem.suggestion.as_ref().map(|similar| format!("did you mean `{similar}`?"));
            let Excerpt { line, span } = escaped(&excerpt.for_display(problem.suggestion.as_deref()));
            let mark = AnnotationKind::Primary.span(span).label(label);
            group.element(snippet(&problem.file, problem.line, line).annotation(mark))
        }
        None => group.element(Origin::path(visible_path(&problem.file))),
    };
    let Some(related) = &problem.related else { return group };
    let Excerpt { line, span } = escaped(&related.excerpt.for_display(None));
    let mark = AnnotationKind::Context.span(span).label(related.label);
    group.element(snippet(&related.file, related.line, line).annotation(mark))
}

/// Escapes the control and invisible characters of a quoted line. Tabs stay, because the renderer expands them.
fn escaped(excerpt: &Excerpt) -> Excerpt {
    let escape = |text: &str| text.split('\t').map(visible).collect::<Vec<_>>().join("\t");
    let line = excerpt.line.trim_end_matches('\r');
    let offset = |byte: usize| escape(line.get(..byte).unwrap_or(line)).len();
    Excerpt { line: escape(line), span: offset(excerpt.span.start)..offset(excerpt.span.end) }
}

fn snippet<'p>(file: &Path, line: u32, text: String) -> Snippet<'p, Annotation<'p>> {
    Snippet::source(text).line_start(line as usize).path(visible_path(file))
}

#[cfg(test)]
mod tests {
    use vrrpd_config::{Level as Depth, Request, read};

    use super::*;

    /// Checks the configuration `text`, and returns its problems in the `human` output format.
    fn shown(text: &str, colours: bool) -> String {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("keepalived.conf");
        std::fs::write(&file, text).unwrap();
        let reading = read(&Request {
            file: &file,
            config_id: "node1",
            has_explicit_id: false,
            strict_includes: false,
            level: Depth::Offline,
            vrrp_only: false,
            namespace: None,
        });
        render(&reading.problems, colours).replace(&format!("{}/", directory.path().display()), "")
    }

    #[test]
    fn two_misspelt_keywords_are_underlined_with_suggestions() {
        let text = shown(
            "vrrp_instance VI_1 {
    interface eth0
    virtual_routerid 51
    virtual_router_id 51
    prioritiy 100
    virtual_ipaddress {
        192.0.2.100
    }
}
",
            false,
        );
        insta::assert_snapshot!(text, @r"
        error[unknown-keyword]: unknown keyword `virtual_routerid` in vrrp_instance
         --> keepalived.conf:3:5
          |
        3 |     virtual_routerid 51
          |     ^^^^^^^^^^^^^^^^ did you mean `virtual_router_id`?

        error[unknown-keyword]: unknown keyword `prioritiy` in vrrp_instance
         --> keepalived.conf:5:5
          |
        5 |     prioritiy 100
          |     ^^^^^^^^^ did you mean `priority`?
        ");
    }

    #[test]
    fn a_missing_brace_shows_the_open_block_and_the_misplaced_keyword() {
        let text = shown(
            "vrrp_instance VI_1 {
    interface eth0
    virtual_router_id 51
    virtual_ipaddress {
        192.0.2.100
    }

vrrp_instance VI_2 {
    interface eth0
    virtual_router_id 52
    virtual_ipaddress {
        192.0.2.101
    }
}
",
            false,
        );
        insta::assert_snapshot!(text, @r"
        error[unclosed-block]: the `vrrp_instance` block is never closed; add the missing `}`
         --> keepalived.conf:1:1
          |
        1 | vrrp_instance VI_1 {
          | ^^^^^^^^^^^^^
          |
         ::: keepalived.conf:8:1
          |
        8 | vrrp_instance VI_2 {
          | ------------- not allowed inside that block; a `}` is probably missing above
        ");
    }

    #[test]
    fn a_non_numeric_value_is_underlined() {
        let text = shown(
            "vrrp_instance VI_1 {
    interface eth0
    virtual_router_id 51
    priority high
    virtual_ipaddress {
        192.0.2.100
    }
}
",
            false,
        );
        insta::assert_snapshot!(text, @r"
        error[bad-value]: invalid value for `priority`: expected 1 to 255, found `high`
         --> keepalived.conf:4:14
          |
        4 |     priority high
          |              ^^^^
        ");
    }

    #[test]
    fn a_redefinition_shows_the_first_definition() {
        let one = "vrrp_instance VI_1 {
    interface eth0
    virtual_router_id 51
    virtual_ipaddress {
        192.0.2.100
    }
}
";
        insta::assert_snapshot!(shown(&one.repeat(2), false), @r"
        error[redefined]: vrrp_instance `VI_1` is defined more than once; the first definition is used
         --> keepalived.conf:8:15
          |
        8 | vrrp_instance VI_1 {
          |               ^^^^
          |
         ::: keepalived.conf:1:15
          |
        1 | vrrp_instance VI_1 {
          |               ---- first defined here
        ");
    }

    #[test]
    fn script_arguments_url_queries_and_credentials_are_not_shown() {
        for (line, visible) in [
            ("script \"/bin/mysql -phunter2 | grep x\"", "script \"/bin/mysql <hidden>"),
            ("script \"/bin/mysql -phunter2", "script \"/bin/mysql <hidden>"),
            ("scirpt \"/bin/mysql -phunter2\"", "scirpt \"/bin/mysql <hidden>"),
            ("@node1 notify_master '/bin/page hunter2'", "'/bin/page <hidden>"),
            ("probe htp://127.0.0.1/?k=hunter2", "did you mean `http://127.0.0.1/?*********`?"),
            ("auth_pass=hunter2", "`auth_pass=*******`"),
            ("script \"PGPASSWORD=hunter2 /bin/psql > x\"", "PGPASSWORD=******* <hidden>"),
            ("interval https://u:hunter2@10.0.0.9", "`https://*********@10.0.0.9`"),
            ("probe http://127.0.0.1/?to=a@b&k=hunter2 ca_file x", "** ca_file x"),
            ("interval https://u:hunter2?x@127.0.0.1/", "https://****"),
            ("interval https://10.0.0.9/?k=hunter2", "`https://10.0.0.9/?*********`"),
            ("interval REDISCLI_AUTH=hunter2", "`REDISCLI_AUTH=*******`"),
            ("interval=5 a@b://c", "`interval=5`"),
            ("probe 127.0.0.1/?k=hunter2", "found `127.0.0.1/?*********`"),
            ("probe http://127.0.0.1/?k=hunter2 ca_file x", "/?********* ca_file x"),
            ("probe \"http://127.0.0.1/é?k=éhunter2\" status 200", "*\" status 200"),
        ] {
            let text = shown(&format!("vrrp_script db {{\n{line}\n}}\n"), false);
            assert!(text.contains(visible) && !text.contains("hunter2"), "{text}");
        }
    }

    #[test]
    fn control_characters_from_the_file_never_reach_the_terminal() {
        let text = "bogus \u{1b}[31m\u{7}\u{202e}é\tx\n\"\u{1b}\n";
        let plain = shown(text, false);
        assert!(!plain.contains(['\u{1b}', '\u{7}', '\u{202e}']), "{plain}");
        let coloured = shown(text, true);
        assert!(coloured.contains("\u{1b}[") && !coloured.contains("\u{1b}[31m\u{7}"), "{coloured}");
    }
}

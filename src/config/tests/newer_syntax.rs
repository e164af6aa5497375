//! Tests of the syntax and the corrections that keepalived has added after 2.4.3.

use vrrpd_model::config::virtual_server::Checker;
use vrrpd_model::config::{GlobalDefs, RuleAction};
use vrrpd_model::units::Family;

use super::{check, reading_offline};
use crate::{Request, read};

fn global(text: &str) -> GlobalDefs {
    reading_offline(text).0.model.unwrap().global
}

#[test]
fn the_script_options_take_a_boolean() {
    for (argument, is_on) in [("", true), ("on", true), ("false", false)] {
        let global = global(&format!(
            "global_defs {{\nstrict_script_exec {argument}\nset_supplementary_groups {argument}\n}}"
        ));
        assert_eq!([global.strict_script_exec, global.supplementary_groups], [is_on; 2], "{argument}");
    }
}

#[test]
fn a_wrong_argument_is_an_error_with_its_position() {
    for text in [
        "global_defs {\nstrict_script_exec maybe\n}",
        "global_defs {\nset_supplementary_groups maybe\n}",
        "\nuse_pid_dir run/site",
        "\nuse_pid_dir \"\"",
    ] {
        let result = check(text);
        assert!(result.starts_with("keepalived.conf:2:") && result.contains(": error: "), "{result}");
        assert!(result.ends_with("exit 5"), "{result}");
    }
}

#[test]
fn a_boolean_after_use_pid_dir_is_ignored_as_in_keepalived_2_4() {
    assert_eq!(check("use_pid_dir true"), check("use_pid_dir"));
    let global = global("use_pid_dir true");
    assert_eq!((global.use_pid_dir, global.pid_directory), (true, None));
}

#[test]
fn the_last_valid_pid_directory_applies() {
    for (text, directory) in [
        ("use_pid_dir /run/a\nuse_pid_dir /run/b", Some("/run/b")),
        ("use_pid_dir /run/a\nuse_pid_dir b", Some("/run/a")),
        ("use_pid_dir /run/a\nuse_pid_dir", None),
        ("use_pid_dir b", None),
    ] {
        let global = global(text);
        assert_eq!((global.use_pid_dir, global.pid_directory.as_deref()), (true, directory), "{text}");
    }
}

#[test]
fn a_bare_condition_and_the_id_variable_need_an_explicit_id() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "global_defs {\nrouter_id x${_CONFIG_ID}\n@ strict_script_exec\n}\n").unwrap();
    for (has_explicit_id, router_id) in [(true, "xlb1"), (false, "x")] {
        let request = Request { config_id: "lb1", has_explicit_id, ..Request::offline(file.path()) };
        let global = read(&request).model.unwrap().global;
        assert_eq!(
            (global.router_id.as_deref(), global.strict_script_exec),
            (Some(router_id), has_explicit_id)
        );
    }
}

#[test]
fn sni_name_without_a_name_enables_sni() {
    let (reading, problems) = reading_offline(
        "virtual_server 192.0.2.1 443 {\nlb_algo rr\nlb_kind NAT\nprotocol TCP\nreal_server 192.0.2.2 443 {\n\
         SSL_GET {\nsni_name\nurl {\npath /\n}\n}\n}\n}\n",
    );
    assert_eq!(problems, "");
    let model = reading.model.unwrap();
    let checker = model.virtual_servers[0].real_servers[0].checkers.iter().next();
    assert!(matches!(checker, Some(Checker::Http(check)) if check.sni && check.sni_name.is_none()));
}

#[test]
fn the_word_after_the_family_of_a_rule_is_skipped_only_if_the_rule_works_that_way() {
    for (words, mark, action, has_warning) in [
        ("inet6 fwmark 1 table 5", Some(1), RuleAction::Table(5), false),
        ("inet6 from 2001:db8::/32 table 5", None, RuleAction::Table(5), false),
        ("inet6 blackhole", None, RuleAction::Blackhole, false),
        ("inet6 table 7", None, RuleAction::Table(7), false),
        ("inet6 x fwmark 1 table 5", Some(1), RuleAction::Table(5), false),
        ("inet6 fwmark fwmark 1 table 5", Some(1), RuleAction::Table(5), false),
        ("inet6 inet6 table 5", None, RuleAction::Table(5), false),
        ("inet6 not fwmark 1 table 5", Some(1), RuleAction::Table(5), true),
    ] {
        let (reading, problems) = reading_offline(&format!("static_rules {{\n{words} preference 9\n}}\n"));
        assert_eq!((reading.exit_status(), !problems.is_empty()), (0, has_warning), "{words}: {problems}");
        let rule = reading.model.unwrap().statics.rules.remove(0);
        assert_eq!(
            (rule.family, rule.invert, rule.mark, rule.action),
            (Family::V6, false, mark, action),
            "{words}"
        );
    }
}

#[test]
fn an_empty_mail_address_is_ignored_with_a_warning() {
    let text =
        "global_defs {\nnotification_email_from \"\"\nnotification_email {\n\"\"\nops@example.org\n}\n}\n";
    let (reading, problems) = reading_offline(text);
    assert_eq!((reading.exit_status(), problems.matches("warning: ").count()), (0, 2), "{problems}");
    let mail = reading.model.unwrap().global.mail;
    assert_eq!((mail.from, mail.recipients), (None, vec!["ops@example.org".to_owned()]));
}

//! Tests with files as editors and copy-and-paste produce them. Each must be equivalent to the clean file, or
//! yield one message that names the cause.

use vrrpd_model::config::{Authentication, Password, Preemption};

use super::hostile::reading_bytes;
use super::{VALID, request};
use crate::invariants::model_or_problems;
use crate::*;

fn clean() -> String {
    VALID.replace(
        "@@",
        "priority 150\n    authentication {\n        auth_type PASS\n        auth_pass geheim\n    }",
    )
}

/// Asserts that `bytes` yields the same model as the clean file. Returns the messages.
fn same_as_clean(bytes: &[u8]) -> Vec<String> {
    let (reading, _) = reading_bytes(bytes);
    let shown: Vec<String> = reading.problems.iter().map(|problem| problem.text.clone()).collect();
    assert_eq!(reading.exit_status(), 0, "{shown:?}");
    assert_eq!(reading.model, reading_bytes(clean().as_bytes()).0.model, "{shown:?}");
    shown
}

fn utf16(text: &str) -> Vec<u8> {
    "\u{feff}".encode_utf16().chain(text.encode_utf16()).flat_map(u16::to_le_bytes).collect()
}

#[test]
fn encoding_and_line_endings_change_nothing() {
    let text = clean();
    for bytes in [
        format!("\u{feff}{}", text.trim_start()).into_bytes(),
        utf16(&text),
        utf16(&text.replace('\n', "\r\n")),
        text.replace('\n', "\r\n").into_bytes(),
        text.replace('\n', "\r").into_bytes(),
        format!("# all\r{}", text.replace('\n', "\r")).into_bytes(),
    ] {
        assert_eq!(same_as_clean(&bytes), Vec::<String>::new(), "{}", String::from_utf8_lossy(&bytes));
    }
}

#[test]
fn included_files_may_have_their_own_encoding() {
    let directory = tempfile::tempdir().unwrap();
    let main = directory.path().join("k.conf");
    std::fs::write(&main, "include part.conf\n").unwrap();
    std::fs::write(directory.path().join("part.conf"), utf16(&clean())).unwrap();
    let reading = read(&request(&main));
    assert_eq!((reading.problems.len(), reading.model), (0, reading_bytes(clean().as_bytes()).0.model));
}

#[test]
fn lookalike_whitespace_is_reported_once() {
    for (blank, name) in
        [("\u{a0}", "U+00A0"), ("\u{200b}", "U+200B"), ("\u{3000}", "U+3000"), ("\u{feff}", "U+FEFF")]
    {
        let text = clean()
            .replace("priority 150", &format!("priority{blank}150{blank}"))
            .replace("51", &format!("51{blank}"));
        let shown = same_as_clean(text.as_bytes());
        assert!(shown.len() == 1 && shown[0].contains(name), "{shown:?}");
    }
}

#[test]
fn a_lone_carriage_return_in_a_comment_is_reported() {
    let (_, problems) = reading_bytes(clean().replace("priority", "# old\rpriority").as_bytes());
    assert!(
        problems.starts_with("k.conf:5:10: warning: a carriage return without a line feed"),
        "{problems}"
    );
    assert_eq!(problems.lines().count(), 1, "{problems}");
}

#[test]
fn typographic_quotes_are_named() {
    let (_, problems) = reading_bytes(clean().replace("priority 150", "notify “/bin/true x”").as_bytes());
    assert!(problems.contains("a typographic quote (U+201C) does not start"), "{problems}");
}

#[test]
fn a_password_has_the_bytes_of_the_file() {
    for secret in [&b"gr\xfc\xdfe"[..], "größe".as_bytes(), b"\x93\xfa\x96x", b"a\xa0b"] {
        let text = clean();
        let (before, after) = text.split_once("geheim").unwrap();
        let (reading, problems) = reading_bytes(&[before.as_bytes(), secret, after.as_bytes()].concat());
        let instance = &reading.model.as_ref().unwrap().instances[0];
        assert_eq!(
            instance.authentication,
            Authentication::Pass(Password::new(secret).unwrap()),
            "{problems}"
        );
        assert_eq!(reading.exit_status(), 0, "{problems}");
        assert!(reading.for_start().is_ok());
    }
}

#[test]
fn punctuation_after_a_prefix_length_does_not_change_it() {
    for (written, length) in [("/24,", 24), ("/24;", 24), ("/24\u{a0}", 24), ("/,", 32), ("/99,", 32)] {
        let (reading, problems) = reading_bytes(clean().replace("/24", written).as_bytes());
        let address = &reading.model.as_ref().unwrap().instances[0].addresses[0];
        assert_eq!(address.prefix.length(), length, "{written}: {problems}");
        assert_eq!(problems.lines().count(), 1, "{problems}");
    }
}

#[test]
fn a_definition_may_contain_a_condition() {
    for (condition, priority) in [("@node1", 240), ("@other", 150), ("@^node1", 150), ("@^other", 240)] {
        for line in ["$MAIN priority 240", "  ${MAIN} priority 240", "$MAIN $X=240\n$MAIN priority $X"] {
            let text = format!(
                "$MAIN={condition}\n{}",
                clean().replace("priority 150", &format!("priority 150\n{line}"))
            );
            let (reading, problems) = reading_bytes(text.as_bytes());
            let instance = &reading.model.as_ref().unwrap().instances[0];
            assert_eq!((instance.priority.get(), problems.as_str()), (priority, ""), "{condition}: {line}");
        }
    }
    let text = clean().replace("priority 150", "priority 150\n$NESTED priority 240\n$WHOLE");
    let text = format!("$ID=node1\n$NESTED=@$ID\n$WHOLE=@node1 nopreempt\n{text}");
    let (reading, problems) = reading_bytes(text.as_bytes());
    let instance = &reading.model.as_ref().unwrap().instances[0];
    assert_eq!(
        (instance.priority.get(), instance.preemption, problems.as_str()),
        (240, Preemption::Never, "")
    );
}

#[test]
fn control_characters_are_escaped_in_messages() {
    let (reading, problems) =
        reading_bytes("\u{1b}[32mvrrp_script \u{9b}x {\n}\npriority\u{202e}1 2\n".as_bytes());
    assert!(
        problems.chars().all(|c| c == '\n' || !c.is_control()) && !problems.contains('\u{202e}'),
        "{problems}"
    );
    assert!(problems.contains("`\\x1b[32mvrrp_script`"), "{problems}");
    assert_eq!(reading.exit_status(), 5);
}

#[test]
fn malformed_encodings_yield_a_model_or_problems() {
    for bytes in [
        &b"\xff\xfe"[..],
        b"\xff\xfe\0",
        b"\xfe\xff\xd8\0\xd8\0",
        b"\xef\xbb\xbf",
        b"\r\r\r",
        b"\x1a",
        b"\xa0\xa0",
    ] {
        model_or_problems(bytes);
    }
}

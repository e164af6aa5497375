//! Tests that the formatter produces the expected layout and never changes a file's meaning.

use std::fs;
use std::path::{Path, PathBuf};

use crate::source::format;
use crate::{Request, read};

fn formatted(text: &str) -> String {
    String::from_utf8(format(text.as_bytes().to_vec()).unwrap()).unwrap()
}

#[test]
fn lines_are_indented_by_block_depth() {
    let cases = [
        ("a {\nb {\n1\n}\n}\n", "a {\n    b {\n        1\n    }\n}\n"),
        ("\n\na{\r\n\n\n\tpriority   100   \r\n}\n\n", "a {\n\n    priority 100\n}\n"),
        ("a\n{\n b { 1  2 }\n }", "a\n{\n    b { 1 2 }\n}\n"),
        // Lines with comments.
        ("a {\n# one\n  ! two\nx 1# three\n}", "a {\n    # one\n    ! two\n    x 1 # three\n}\n"),
        (
            "a {\n  x 1    # one\n  long 1 # two\n         # more\n}",
            "a {\n    x 1    # one\n    long 1 # two\n           # more\n}\n",
        ),
        ("global_defs {\n router_id a\\#b   # c\n}", "global_defs {\n    router_id a\\#b   # c\n}\n"),
        // Whitespace inside quotes is preserved.
        ("a {\nscript  \"x   y\"   'p   q'  z\n}", "a {\n    script \"x   y\" 'p   q' z\n}\n"),
        // Conditional blocks: one brace closes both alternatives.
        ("@a x 1 {\n@b x 2 {\npriority 1\n}", "@a x 1 {\n@b x 2 {\n    priority 1\n}\n"),
        ("x {\n@a priority  1\n  @^a priority 2\n}", "x {\n    @a priority 1\n    @^a priority 2\n}\n"),
        ("@ x {\n@  priority  1\n@ }", "@ x {\n    @ priority 1\n@ }\n"),
        // The values of `$NAME=value` definitions are not reformatted.
        (
            "$X=a   b\n$Y=\\\n b  {\\\n  1\\\n }\nx {\n$Y\n  y  $X   z\n}",
            "$X=a   b\n$Y=\\\n b  {\\\n  1\\\n }\nx {\n    $Y\n    y $X   z\n}\n",
        ),
        ("$B=x {\n$B\npriority 1\n}", "$B=x {\n$B\n    priority 1\n}\n"),
        (
            "x {\n~SEQ(i, 3)  10.0.0.$i\ninclude  a  b.conf\n}",
            "x {\n    ~SEQ(i, 3) 10.0.0.$i\n    include  a  b.conf\n}\n",
        ),
        // Template placeholders are preserved.
        ("x {{ name }} {\npriority {{ p }}\n}", "x {{ name }} {\n    priority {{ p }}\n}\n"),
    ];
    for (before, after) in cases {
        assert_eq!(formatted(before), after, "{before}");
        assert_eq!(formatted(after), after);
    }
}

#[test]
fn a_comment_that_cuts_a_value_stays_attached_to_it() {
    assert_eq!(
        formatted("params {#a\npassword  Str0ng!pass\n}"),
        "params { #a\n    password Str0ng!pass\n}\n"
    );
    assert_eq!(formatted("params{#a\n}"), "params { #a\n}\n");
    assert_eq!(formatted("password  ${PREFIX}!pass"), "password ${PREFIX}!pass\n");
}

#[test]
fn unbalanced_braces_are_an_error() {
    let error = |text: &str| format(text.as_bytes().to_vec()).unwrap_err().to_string();
    assert_eq!(error("a {\n b {\n }\n"), "the block that starts on line 1 is never closed");
    assert_eq!(error("a {\n }\n}\n"), "unmatched `}` on line 3");
    assert_eq!(
        error("~SEQ(i,2000000000) x\n"),
        "the file exceeds a limit of the configuration reader; run `vrrpd check` on it for details"
    );
}

/// Copies a directory of configurations, including the files that they include.
fn copy(from: &Path, to: &Path, copied: &mut Vec<PathBuf>) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).into_iter().flatten() {
        let (path, copy) = (entry.as_ref().unwrap().path(), to.join(entry.unwrap().file_name()));
        if path.is_dir() {
            self::copy(&path, &copy, copied);
        } else if let Some(bytes) = fs::read(&path).ok().filter(|_| {
            path.extension().is_none_or(|end| !["gz", "sh", "rs"].iter().any(|other| end == *other))
        }) {
            fs::write(&copy, bytes).unwrap();
            copied.push(copy);
        }
    }
}

/// Parses each configuration file under several node names, and returns the models and problems as text.
fn readings(files: &[PathBuf]) -> Vec<(PathBuf, String)> {
    let of = |file: &PathBuf| {
        let readings = ["", "node1", "node2", "main"].map(|config_id| {
            let reading = read(&Request { config_id, ..Request::offline(file) });
            // The formatter replaces lookalike whitespace, which removes these warnings.
            let problems = reading.problems.iter().filter(|one| one.code != "odd-character");
            let problems = problems.map(|one| (one.code, one.text.clone()));
            format!("{:#?}{:#?}", reading.model, problems.collect::<Vec<_>>())
        });
        (file.clone(), readings.concat())
    };
    files.iter().map(of).collect()
}

/// Tests that formatting is idempotent and keeps the meaning of a file. The inputs are the configurations in this
/// repository, keepalived's samples, and the directory named by `CONFIGURATIONS` if that is set.
#[test]
fn formatting_preserves_the_model_and_is_idempotent() {
    let (root, directory) =
        (Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../..")), tempfile::tempdir().unwrap());
    let more = std::env::var_os("CONFIGURATIONS").map(PathBuf::from);
    let directories = ["tests/fixtures/configurations", "examples", "/usr/share/doc/keepalived/samples"];
    let mut files = Vec::new();
    for (number, from) in directories.iter().map(|from| root.join(from)).chain(more).enumerate() {
        copy(&from, &directory.path().join(number.to_string()), &mut files);
    }
    // A file that uses `_RANDOM` yields a different model each time.
    files.retain(|file| !fs::read_to_string(file).is_ok_and(|text| text.contains("_RANDOM")));
    let before = readings(&files);
    let mut formatted = 0;
    for file in &files {
        let Ok(once) = format(fs::read(file).unwrap()) else { continue };
        assert!(format(once.clone()).unwrap() == once, "{}", file.display());
        fs::write(file, once).unwrap();
        formatted += 1;
    }
    for (before, after) in before.iter().zip(readings(&files)) {
        assert!(*before == after, "{}", before.0.display());
    }
    assert!(formatted > 200, "{formatted}");
}

#[test]
fn the_examples_are_formatted() {
    let directory = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../..")).join("examples");
    let files = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    for file in files.filter(|file| file.extension().is_some_and(|end| end == "conf")) {
        let text = fs::read_to_string(&file).unwrap();
        assert_eq!(formatted(&text), text, "{}", file.display());
    }
}

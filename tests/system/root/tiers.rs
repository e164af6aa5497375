//! Which stages `.ci/run` and `tests/run.sh` run after a failure, and what their summaries report.

use std::fs;
use std::process::Command;

use tempfile::TempDir;

use crate::harness::script::executable;

/// The scripts that install or test something, and the programs that would take minutes.
const REPLACED: [&str; 13] = [
    "cargo",
    "nextest",
    "packaging/binary.sh",
    "tests/database/run.sh",
    "tests/guest/systemd.py",
    "tests/hosts/run.sh",
    "tests/packages/platforms.sh",
    "tests/packages/run.sh",
    "tests/setup/all.sh",
    "tests/setup/ci.sh",
    "tests/setup/default.sh",
    "tests/setup/install-packages.sh",
    "tests/setup/released.sh",
];

/// A copy of the scripts, in which each of [`REPLACED`] succeeds at once.
struct Scripts(TempDir);

impl Scripts {
    fn with_keepalived(version: &str) -> Self {
        let scripts = Self(TempDir::new().unwrap());
        let mut cp = Command::new("cp");
        cp.args(["--recursive", "--parents", "Cargo.toml", ".ci", "tests/run.sh", "tests/setup"]);
        assert!(cp.arg(scripts.0.path()).current_dir(env!("CARGO_MANIFEST_DIR")).status().unwrap().success());

        for name in REPLACED {
            scripts.replace(name, "true");
        }
        scripts.replace("tests/setup/nextest.sh", "echo nextest");
        scripts.replace("keepalived", &format!("echo Keepalived v{version}"));
        scripts
    }

    fn replace(&self, name: &str, commands: &str) {
        fs::create_dir_all(self.0.path().join(name).parent().unwrap()).unwrap();
        executable(self.0.path(), name, commands);
    }

    /// Runs a shell command, asserts its exit status, and returns its output.
    #[track_caller]
    fn run(&self, command: &str, status: i32) -> String {
        let script = format!("unset KEEPALIVED CARGO_TARGET_DIR SUDO_UID; PATH=$PWD:$PATH {command} 2>&1");
        let output = Command::new("sh").args(["-c", &script]).current_dir(&self.0).output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        assert_eq!(output.status.code(), Some(status), "{text}");
        text
    }
}

/// Returns `passed` or `FAILED` from the summary, or `None` if the stage did not run.
fn result_of<'o>(stage: &str, output: &'o str) -> Option<&'o str> {
    let line = output.lines().find(|line| line.ends_with(&format!(" s  {stage}")))?;
    line.split(' ').next()
}

#[test]
fn ci_stops_if_formatting_clippy_or_rustdoc_fails() {
    let scripts = Scripts::with_keepalived("2.2.7");
    assert_eq!(result_of("tests", &scripts.run(".ci/run", 0)), Some("passed"));

    for (subcommand, stage) in [("fmt", "formatting"), ("clippy", "clippy"), ("doc", "rustdoc")] {
        scripts.replace("cargo", &format!("[ $1 != {subcommand} ]"));
        let output = scripts.run(".ci/run", 1);
        assert_eq!(result_of(stage, &output), Some("FAILED"), "{output}");
        assert_eq!(result_of("tests", &output), None, "{output}");
    }
}

#[test]
fn a_failed_suite_fails_the_release_tier_and_the_others_still_run() {
    let scripts = Scripts::with_keepalived("2.4.3");
    scripts.replace("tests/database/run.sh", "false");
    let output = scripts.run("tests/run.sh release", 1);

    assert_eq!(result_of("database", &output), Some("FAILED"), "{output}");
    for stage in ["system tests", "long simulations", "systemd", "hosts", "packages", "platforms"] {
        assert_eq!(result_of(stage, &output), Some("passed"), "{stage}: {output}");
    }
}

#[test]
fn the_release_tier_does_not_start_if_it_would_leave_tests_out() {
    let output = Scripts::with_keepalived("2.2.7").run("tests/run.sh release", 2);
    assert!(output.contains("against keepalived 2.4.3, not v2.2.7"), "{output}");

    let shallow_clone = Scripts::with_keepalived("2.4.3");
    shallow_clone.replace("tests/setup/released.sh", "false");
    let output = shallow_clone.run("tests/run.sh release", 2);
    assert!(output.contains("git fetch --unshallow"), "{output}");
}

#[test]
fn the_summary_names_the_tests_that_were_left_out_or_lacked_their_peer() {
    let scripts = Scripts::with_keepalived("2.2.7");
    scripts.replace(
        "nextest",
        r#"if [ $2 = list ]; then echo vrrpd::system a::dump; else printf 'No peer\ta::hmac\n' >> $VRRPD_TEST_NOTES; fi"#,
    );
    let output = scripts.run("tests/run.sh all", 0);

    assert!(output.contains("KEEPALIVED is not version 2.4.3 (1):\n  a::dump\n"), "{output}");
    assert!(output.contains("No peer (1):\n  a::hmac\n"), "{output}");
}

#[test]
fn a_failed_build_replaces_the_saved_summary() {
    let scripts = Scripts::with_keepalived("2.2.7");
    let saved = || fs::read_to_string(scripts.0.path().join("target/tests-summary.txt")).unwrap();
    scripts.run("tests/run.sh ci", 0);
    assert_eq!(result_of("build", &saved()), Some("passed"));

    scripts.replace("cargo", "false");
    scripts.run("tests/run.sh ci", 1);
    assert_eq!(result_of("build", &saved()), Some("FAILED"));
}

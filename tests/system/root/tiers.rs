//! Which stages `.ci/run` and `tests/run.sh` run after a failure, and what their summaries report.

use super::scripts::Scripts;

/// The scripts that install or test something, and the programs that would take minutes.
const REPLACED: [&str; 16] = [
    "cargo",
    "nextest",
    "packaging/binary.sh",
    "tests/database/run.sh",
    "tests/guest/systemd.py",
    "tests/hosts/run.sh",
    "tests/packages/containers/run.sh",
    "tests/packages/platforms.sh",
    "tests/packages/run.sh",
    "tests/packages/selinux.sh",
    "tests/setup/all.sh",
    "tests/setup/ci.sh",
    "tests/setup/default.sh",
    "tests/setup/install-packages.sh",
    "tests/setup/lint-scripts.sh",
    "tests/setup/released.sh",
];

/// Returns a copy of the scripts in which each of [`REPLACED`] succeeds at once.
fn scripts_with_keepalived(version: &str) -> Scripts {
    let scripts = Scripts::copy();
    for name in REPLACED {
        scripts.replace(name, "true");
    }
    scripts.replace("tests/setup/nextest.sh", "echo nextest");
    scripts.replace("keepalived", &format!("echo Keepalived v{version}"));
    scripts
}

/// Returns `passed` or `FAILED` from the summary, or `None` if the stage did not run.
fn result_of<'o>(stage: &str, output: &'o str) -> Option<&'o str> {
    let line = output.lines().find(|line| line.ends_with(&format!(" s  {stage}")))?;
    line.split(' ').next()
}

#[test]
fn ci_stops_if_formatting_clippy_or_rustdoc_fails() {
    let scripts = scripts_with_keepalived("2.2.7");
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
    let scripts = scripts_with_keepalived("2.4.3");
    scripts.replace("tests/database/run.sh", "false");
    let output = scripts.run("tests/run.sh release", 1);

    assert_eq!(result_of("database", &output), Some("FAILED"), "{output}");
    for stage in [
        "system tests",
        "long simulations",
        "systemd",
        "hosts",
        "packages",
        "containers",
        "SELinux",
        "platforms",
    ] {
        assert_eq!(result_of(stage, &output), Some("passed"), "{stage}: {output}");
    }
}

#[test]
fn a_worse_random_result_fails_the_all_tier_and_ci_lists_that_stage_as_left_out() {
    let stage = "random events, compared with keepalived";
    let scripts = scripts_with_keepalived("2.2.7");
    scripts.replace("cargo", "case $* in run*random-differential*) exit 1;; esac");
    assert_eq!(result_of(stage, &scripts.run("tests/run.sh all", 1)), Some("FAILED"));

    let output = scripts.run("tests/run.sh ci", 0);
    assert!(output.contains(&format!("\n  {stage}\n")), "{output}");
}

#[test]
fn the_release_tier_does_not_start_if_it_would_leave_tests_out() {
    let output = scripts_with_keepalived("2.2.7").run("tests/run.sh release", 2);
    assert!(output.contains("against keepalived 2.4.3, not v2.2.7"), "{output}");

    let shallow_clone = scripts_with_keepalived("2.4.3");
    shallow_clone.replace("tests/setup/released.sh", "false");
    let output = shallow_clone.run("tests/run.sh release", 2);
    assert!(output.contains("git fetch --unshallow"), "{output}");
}

#[test]
fn the_summary_names_the_tests_that_were_left_out_or_lacked_their_peer() {
    let scripts = scripts_with_keepalived("2.2.7");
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
    let scripts = scripts_with_keepalived("2.2.7");
    let saved = || scripts.run("cat target/tests-summary.txt", 0);
    scripts.run("tests/run.sh ci", 0);
    assert_eq!(result_of("build", &saved()), Some("passed"));

    scripts.replace("cargo", "false");
    scripts.run("tests/run.sh ci", 1);
    assert_eq!(result_of("build", &saved()), Some("FAILED"));
}

#[test]
fn ci_fails_unless_it_is_known_to_include_the_default_tier() {
    let scripts = scripts_with_keepalived("2.2.7");
    for listing in ["echo vrrpd::system a::feature", "exit 1"] {
        scripts.replace("nextest", &format!("case $* in *'--profile features'*) {listing};; esac"));
        let output = scripts.run("tests/run.sh ci", 1);
        assert_eq!(result_of("this tier includes the default one", &output), Some("FAILED"), "{output}");
    }
}

#[test]
fn the_test_reports_belong_to_the_user_of_sudo_with_any_target_directory() {
    let scripts = scripts_with_keepalived("2.2.7");
    scripts.replace("nextest", "mkdir -p target/nextest");
    scripts.run(
        "chown 1 . && SUDO_UID=1 SUDO_GID=1 CARGO_HOME=$PWD/home CARGO_TARGET_DIR=other tests/run.sh",
        0,
    );
    assert_eq!(scripts.run("stat -c %u target/nextest other/tests-summary.txt", 0), "1\n1\n");
}

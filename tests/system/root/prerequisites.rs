//! The README's two scripts name a missing prerequisite, with its remedy, before they build anything.

use super::scripts::Scripts;

const FAILOVER: &str = "examples/failover.sh";

/// Returns a copy of the scripts in which each of `stand_ins` replaces a program, and `cargo` only prints its arguments.
fn scripts_with(stand_ins: &[(&str, &str)]) -> Scripts {
    let scripts = Scripts::copy();
    scripts.replace("cargo", "echo cargo $*");
    for (name, commands) in stand_ins {
        scripts.replace(name, commands);
    }
    scripts
}

#[track_caller]
fn assert_refused(command: &str, stand_ins: &[(&str, &str)], message: &str) {
    let output = scripts_with(stand_ins).run(command, 2);
    assert!(output.trim_end().ends_with(message) && !output.contains("cargo run"), "{output}");
}

#[test]
fn a_missing_compiler_or_header_is_named() {
    let remedy = "run as root: apt-get install build-essential";
    assert_refused(FAILOVER, &[("rustc", "echo rustc 1.63.0")], "run: rustup update");
    assert_refused(FAILOVER, &[("cc", "exit 127")], &format!("the C compiler (cc) is missing; {remedy}"));
    let without_headers = format!("CC='cc -nostdinc' {FAILOVER}");
    assert_refused(&without_headers, &[], &format!("the headers of the C library are missing; {remedy}"));
}

#[test]
fn a_missing_privilege_or_kernel_feature_is_named() {
    let as_user = "setpriv --reuid=1 --regid=1 --clear-groups tests/run.sh all";
    assert_refused(as_user, &[], r#"run: sudo env "PATH=$PATH" "HOME=$HOME" tests/run.sh all"#);
    for capability in ["sys_admin", "net_admin"] {
        let in_container = format!("setpriv --bounding-set=-{capability} --inh-caps=-all {FAILOVER}");
        assert_refused(&in_container, &[], "start a container with --privileged");
    }
    assert_refused(FAILOVER, &[("ip", "exit 2")], "(CONFIG_VETH); run as root: modprobe veth");
}

#[test]
fn openssl_is_vendored_only_if_its_headers_are_missing() {
    assert_eq!(scripts_with(&[]).run(FAILOVER, 0), "cargo run --locked --example failover\n");
    let output = scripts_with(&[("pkg-config", "exit 1")]).run(FAILOVER, 0);
    assert!(output.ends_with("cargo run --locked --features vendored --example failover\n"), "{output}");
}

//! Runs `--check-config` on what repositories contain: shared files, `conf.d` directories and templates.

use std::fs::{self, File};
use std::path::Path;

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::command_line::{on_terminal, vrrpd};

const LONG_PASSWORD: &str = "authentication {;auth_type PASS;auth_pass hunter2hunter2;}";
const SCRIPT: &str = "vrrp_script chk {;script /bin/true;};";

/// A directory with the file `k.conf`, which is also the standard input of commands. In texts, `;` ends a line.
struct Repository(TempDir);

impl Repository {
    fn new(text: &str) -> Self {
        Self(tempfile::tempdir().unwrap()).with("k.conf", text)
    }

    fn with(self, file: &str, text: &str) -> Self {
        let path = self.0.path().join(file);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text.replace(';', "\n")).unwrap();
        self
    }

    /// Runs vrrpd, asserts its exit status, and returns stdout followed by stderr.
    #[track_caller]
    fn run(&self, arguments: &str, status: i32) -> String {
        let stdin = File::open(self.0.path().join("k.conf")).unwrap();
        let output = vrrpd(&self.0, arguments).stdin(stdin).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(status), "{arguments}: {text}");
        assert!(!text.contains("hunter2"), "{text}");
        text
    }

    #[track_caller]
    fn assert_prints(&self, arguments: &str, status: i32, expected: &str) {
        let text = self.run(arguments, status);
        assert!(text.contains(expected), "{arguments}: {text}");
    }

    /// Returns one field of each problem in the JSON output of a check.
    #[track_caller]
    fn fields(&self, arguments: &str, status: i32, field: &str) -> Value {
        let text = self.run(&format!("--check-config --message-format json {arguments}"), status);
        text.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()[field].take()).collect()
    }
}

/// Returns an instance in which `lines` start at line 4.
fn instance(lines: &str) -> String {
    format!(
        "vrrp_instance web {{;interface eth0;virtual_router_id 51;{lines};virtual_ipaddress {{;192.0.2.100/24;}};}};"
    )
}

#[test]
fn a_warning_that_fails_the_check_says_how_to_allow_it() {
    let repository = Repository::new(&instance(LONG_PASSWORD));
    for format in ["human", "short", "log", "github", "gitlab", "sarif"] {
        let arguments = format!("check --deny warnings --message-format {format} k.conf");
        repository.assert_prints(&arguments, 5, "this fails the check without `--allow adjusted`");
    }
    assert_eq!(repository.fields("--deny warnings k.conf", 5, "fails_check"), json!([true]));
    assert_eq!(repository.fields("k.conf", 0, "fails_check"), json!([null]));
    assert_eq!(repository.run("check --deny warnings --allow adjusted k.conf", 0), "");

    let commented = LONG_PASSWORD.replace("auth_pass", "# vrrpd: allow adjusted;auth_pass");
    assert_eq!(Repository::new(&instance(&commented)).run("check k.conf -", 0), "");
}

#[test]
fn a_warning_that_prevents_the_start_cannot_be_allowed() {
    let repository =
        Repository::new(&format!("global_defs {{;reload_check_config;}};{}", instance(LONG_PASSWORD)));
    assert_eq!(repository.fields("--allow adjusted k.conf", 5, "severity"), json!(["error"]));
}

#[test]
fn a_shared_file_is_checked_for_each_of_its_nodes() {
    for (lines, nodes) in [
        ("@lb1 priority 150;@lb2 priorty 100;nopremt", json!([["lb1", "lb2"], ["lb2"]])),
        ("@^lb1 priorty 100;@^lb2 priority 150;@vrrpd fast_handover", json!([["lb2"]])),
        ("@lb1 priority 150;@^lb1 priorty 100", json!([["the unnamed node"]])),
        ("$MAIN=@lb1;$MAIN priorty 150", json!([["lb1"]])),
        ("@lb1 include more.conf", json!([["lb1"]])),
        ("@lb1 include more.conf;nopremt", json!([["lb1"], ["lb1", "lb3"]])),
        ("@vrrpd priorty 1;# @lb1 priority 1;$WORD=@hunter2", json!([null])),
    ] {
        let repository = Repository::new(&instance(lines)).with("more.conf", "@^lb3 priorty 1;");
        assert_eq!(repository.fields("k.conf", 5, "nodes"), nodes, "{lines}");
    }
    let repository = Repository::new(&instance("@lb1 priority 150;@lb2 priorty 100"));
    repository.assert_prints(
        "check -",
        5,
        "<stdin>:5:6: error: unknown keyword `priorty` in vrrp_instance (on lb2)",
    );
    assert_eq!(repository.run("check -i lb1 k.conf", 0), "");
    repository.assert_prints("simulate k.conf", 0, "unknown keyword `priorty`");
}

#[test]
fn a_shared_file_is_compared_with_itself() {
    let repository = Repository::new(&instance("@lb1 priority 150;@lb2 priority 100"));
    for files in ["k.conf", "-", "lb1=- lb2=-"] {
        let arguments = format!("check --deny warnings --cluster {files}");
        repository.assert_prints(&arguments, 0, "lb1 is MASTER with priority 150, then lb2");
        repository.run(&format!("simulate {files} --kill lb1@10s --expect master=lb2@20s"), 0);
    }
    repository.assert_prints("check --cluster lb1=k.conf", 0, "without a backup");

    let repository = Repository::new(&instance("@lb1 priority 150;@^lb1 advert_int 2"));
    assert_eq!(repository.fields("--cluster k.conf", 5, "code"), json!(["interval-differs"]));
    repository.run("simulate k.conf --expect one-owner", 1);
    repository.assert_prints("check --cluster - -", 2, "with NAME=-\n");
}

#[test]
fn a_denied_warning_does_not_replace_the_exit_status_of_another_node() {
    let repository = Repository::new(&(instance("") + "include /absent.d/*.conf;"));
    repository.run("check --deny include-without-match --cluster k.conf absent.conf", 4);
    repository.run("check --deny include-without-match k.conf absent.conf", 5);
}

#[test]
fn the_number_of_ids_and_the_size_of_standard_input_are_limited() {
    let with_ids = |count| {
        Repository::new(&instance(&(0..count).map(|id| format!("@n{id} priority 9;")).collect::<String>()))
    };
    assert_eq!(with_ids(256).run("check k.conf", 0), "");
    let repository = with_ids(257);
    repository.assert_prints("check k.conf", 5, "limit of 256");
    repository.assert_prints("check --cluster k.conf", 5, "limit of 256");
    repository.assert_prints("simulate k.conf", 2, "limit of 256");
    assert_eq!(repository.run("check --config-id n256 k.conf", 0), "");

    for arguments in ["check -", "simulate -", "fmt -"] {
        let output =
            vrrpd(&repository.0, arguments).stdin(File::open("/dev/zero").unwrap()).output().unwrap();
        assert!(!output.status.success());
        assert!(String::from_utf8_lossy(&output.stderr).contains("the limit is 67108864"), "{output:?}");
    }
}

#[test]
fn an_include_without_a_match_fails_only_if_its_own_code_is_denied() {
    let repository = Repository::new(&(instance("") + "include /absent.d/*.conf;"));
    repository.assert_prints("check --deny warnings k.conf", 0, "`/absent.d/*.conf`");
    repository.assert_prints("simulate k.conf", 0, "`/absent.d/*.conf`");
    repository.run("check --deny include-without-match k.conf", 5);
    Repository::new("include /absent.d/*.conf;").assert_prints("-t -f k.conf", 0, "`/absent.d/*.conf`");
}

#[test]
fn absolute_includes_are_resolved_below_the_root() {
    let main = "include /etc/keepalived/conf.d/*.conf;";
    let repository = Repository::new(main)
        .with("files/etc/keepalived/keepalived.conf", main)
        .with(
            "files/etc/keepalived/conf.d/web.conf",
            &instance("includea ${_PWD}/a;includea b;includea {/c,/d}"),
        )
        .with("files/etc/keepalived/conf.d/a", "@lb1 priority 150;")
        .with("files/etc/keepalived/conf.d/b", "@lb2 priority 100;")
        .with("files/c", "")
        .with("files/d", "");
    assert_eq!(repository.run("--check-config --root files", 0), "");
    repository.assert_prints("check --root files --cluster -", 0, "then lb2");
    repository.run("simulate --root files lb1=k.conf lb2=- --expect master=lb1@10s", 0);
    repository.assert_prints("check --root absent k.conf", 2, "not a directory");
    repository.assert_prints("-t --root files -f k.conf", 2, "vrrpd check --root");
    repository.with("files/d", "nopremt;").assert_prints(
        "check --root files k.conf",
        5,
        "files/d:1:1: error",
    );
}

#[test]
fn a_template_gets_one_error() {
    for (lines, status) in [
        ("priority {{ priority }};advert_int {{ interval }}", 2),
        ("{% if preferred %};priority 150;{% endif %};nopremt", 5),
        ("{# a comment #}", 5),
        ("{% set password = 'hunter2' %}", 5),
        ("priority <%= @priority %>", 5),
        ("priority \"{{ .Priority }}\"", 5),
        ("@lb1 priority {{.High}};@lb2 priority {{.Low}}", 2),
        ("authentication {;auth_type PASS;auth_pass {{ password | default('hunter2') }};}", 2),
    ] {
        let repository = Repository::new(&instance(lines));
        assert_eq!(repository.fields("k.conf", status, "code"), json!(["unrendered-template"]), "{lines}");
        repository.assert_prints("check --message-format human --cluster lb1=- lb2=-", status, "render it");
        repository.assert_prints("simulate lb1=k.conf", status, "render it");
    }
}

#[test]
fn a_placeholder_in_a_command_or_comment_makes_no_template() {
    for lines in
        ["notfy \"/bin/docker inspect -f {{.State}} x\"", "nopremt # {{ old }}", "# {% if %};nopremt"]
    {
        assert_eq!(Repository::new(&instance(lines)).fields("k.conf", 5, "code"), json!(["unknown-keyword"]));
    }
}

#[test]
fn a_weight_is_judged_only_against_a_known_priority() {
    let node = |priority| {
        format!("{SCRIPT}{}", instance(&format!("priority {priority};track_script {{;chk weight -55;}}")))
    };
    let repository = Repository::new(&node(250)).with("near.conf", &node(200)).with("far.conf", &node(100));
    assert_eq!(repository.run("check --deny warnings k.conf near.conf", 0), "");
    assert_eq!(repository.fields("--cluster k.conf near.conf", 0, "code"), json!([]));
    assert_eq!(repository.fields("--cluster k.conf far.conf", 0, "code"), json!(["weight-too-small"]));
}

#[test]
fn the_last_line_gives_the_result() {
    let repository =
        Repository::new(&instance("@lb1 priority 150;@lb2 include more.conf")).with("more.conf", "");
    let last_line = |repository: &Repository, arguments: &str| {
        on_terminal(vrrpd(&repository.0, arguments)).lines().last().unwrap().to_owned()
    };
    assert_eq!(last_line(&repository, "check k.conf"), "Check passed: read 2 files for 2 nodes");
    assert_eq!(repository.run("check --message-format human k.conf", 0), "");

    let repository = repository.with("more.conf", "advert_int 2;nopremt;");
    assert_eq!(last_line(&repository, "check --cluster k.conf"), "Check failed because of 2 errors");
    let text = repository.with("more.conf", "priority 150;").run("check --cluster --deny warnings k.conf", 5);
    assert!(text.ends_with(
        "1 warning that `--deny` matches; correct the configuration, or use `--allow equal-priority`\n"
    ));
}

#[test]
fn an_obsolete_keyword_is_named_with_its_replacement() {
    let repository = Repository::new(
        "global_defs {;lvs_id a;};virtual_server 192.0.2.1 80 {;lb_algo rr;lb_kind NAT;protocol TCP;\
         real_server 192.0.2.2 80 {;TCP_CHECK {;nb_get_retry 3;};};};",
    );
    for message in [
        "`lvs_id` is obsolete and is ignored; use `router_id` in global_defs [unknown-keyword]",
        "`nb_get_retry` is obsolete and is ignored; use `retry` [unknown-keyword]",
    ] {
        repository.assert_prints("check k.conf", 0, message);
    }
    repository.assert_prints("-t -f k.conf", 5, "Unknown keyword 'lvs_id'");
    repository.assert_prints("-t -f k.conf --allow unknown-keyword", 5, "--allow has no effect with -t");
}

#[test]
fn a_rejected_line_is_not_described_as_absent() {
    for (text, status, message) in [
        (instance("").replace("192.0.2.100", "VIP"), 5, "has no valid `virtual_ipaddress`"),
        (instance("").replace("eth0", ""), 2, "has no valid `interface`"),
        (instance("").replace("interface eth0", ""), 5, "has no `interface`"),
        (instance("unicast_peer {;PEER;}"), 5, "warning: the instance has no valid `unicast_peer`"),
        (instance("").replace("eth0", "${LINK}"), 5, "variable is not defined"),
        (instance("priority ${HIGH}"), 5, "if it is a template [bad-value]"),
        (instance("$HIGH=300;priority ${HIGH}"), 5, "found `300`"),
        (instance("priority {high}"), 2, "if it is a placeholder"),
        (
            "virtual_server 192.0.2.1 80 {;lb_algo best;real_server 192.0.2.2 80 {;};};".to_owned(),
            5,
            "has no valid `lb_algo`",
        ),
    ] {
        Repository::new(&text).assert_prints("check k.conf", status, message);
    }
}

#[test]
fn a_mistyped_password_line_is_not_quoted() {
    for line in [
        "auth_pass=hunter2",
        "auth_passhunter2",
        "auth_pass x;hunter2",
        "auth_pass=hunter2 x",
        "$PW = hunter2",
    ] {
        let repository = Repository::new(&instance(&format!("authentication {{;auth_type PASS;{line};}}")));
        for format in ["human", "log", "json"] {
            let text = repository.run(&format!("check --message-format {format} k.conf"), 5);
            assert!(text.contains("unknown keyword") && !text.contains("hunter"), "{text}");
        }
    }
}

#[test]
fn a_script_is_untracked_only_if_no_node_refers_to_it() {
    for (lines, status, codes) in [
        ("track_script {;@lb1 chk;}", 0, json!([])),
        ("track_script {;chek;}", 5, json!(["undefined"])),
        ("@lb1 priority 150", 0, json!(["untracked-check"])),
    ] {
        let repository = Repository::new(&format!("{SCRIPT}{}", instance(lines)));
        assert_eq!(repository.fields("k.conf", status, "code"), codes, "{lines}");
    }
}

#[test]
fn the_pairs_have_no_warning_with_or_without_ipv6() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("pair.conf");
    for pair in ["haproxy", "nginx", "dns", "tcp"] {
        let shipped = fs::read_to_string(root.join(format!("examples/{pair}-pair/keepalived.conf"))).unwrap();
        let without_ipv6: String =
            shipped.split_inclusive('\n').filter(|line| !line.contains("VIP6")).collect();
        for text in [shipped, without_ipv6] {
            fs::write(&file, text).unwrap();
            let output = vrrpd(&directory, "check --cluster --deny warnings").arg(&file).output().unwrap();
            assert!(output.status.success() && output.stderr.is_empty(), "{pair}: {output:?}");
        }
    }
}

#[test]
fn every_shipped_configuration_passes_without_a_message() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let pattern = format!("{}/examples/**/*.conf", glob::Pattern::escape(root.to_str().unwrap()));
    let mut files: Vec<_> = glob::glob(&pattern).unwrap().map(Result::unwrap).collect();
    // The other files of a pair configure its service and systemd.
    files.retain(|file| !file.to_str().unwrap().contains("-pair/") || file.ends_with("keepalived.conf"));
    files.push(root.join("keepalived.conf.example"));
    assert!(files.len() >= 10);
    let directory = tempfile::tempdir().unwrap();
    let output = vrrpd(&directory, "--check-config").args(files).output().unwrap();
    assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");
}

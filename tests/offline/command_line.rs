//! Runs the binary without a daemon: write errors, terminals, rewriting files, and completion in bash.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::{Command, Output};
use std::thread;

use tempfile::TempDir;

const VRRPD: &str = env!("CARGO_BIN_EXE_vrrpd");
const UNFORMATTED: &str =
    "vrrp_instance web {\ninterface eth0\nvirtual_router_id 51\nvirtual_ipaddress {\n192.0.2.100/24\n}\n}\n";

/// Creates a directory that contains `a.conf`.
fn directory() -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("a.conf"), UNFORMATTED).unwrap();
    directory
}

pub(crate) fn vrrpd(directory: &TempDir, line: &str) -> Command {
    let mut command = Command::new(VRRPD);
    command.args(line.split(' ')).current_dir(directory).env_remove("NO_COLOR").env_remove("COLUMNS");
    command
}

fn stderr(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

const PRINTING: [&str; 15] = [
    "help",
    "--help",
    "status --help",
    "version",
    "explain",
    "--explain split_brain",
    "completions bash",
    "--signum STOP",
    "--list-keywords json",
    "fmt a.conf",
    "--format-config a.conf",
    "check --message-format sarif a.conf",
    "check --cluster a=a.conf b=a.conf",
    "simulate a.conf --for 5s",
    "simulate a.conf --for 5s --json",
];

#[test]
fn a_write_error_is_reported_with_a_nonzero_status() {
    let directory = directory();
    for line in PRINTING {
        for stdout in [File::create("/dev/full").unwrap(), File::open("/dev/null").unwrap()] {
            let output = vrrpd(&directory, line).stdout(stdout).output().unwrap();
            assert_eq!(output.status.code(), Some(1), "{line}");
            assert!(stderr(&output).contains("cannot write to standard output"), "{line}: {output:?}");
        }
    }
    let status = vrrpd(&directory, "-v").stderr(File::create("/dev/full").unwrap()).status().unwrap();
    assert_eq!(status.code(), Some(1));
}

#[test]
fn a_closed_pipe_is_not_an_error() {
    let directory = directory();
    for line in PRINTING {
        let (_, writer) = io::pipe().unwrap();
        let output = vrrpd(&directory, line).stdout(writer).output().unwrap();
        assert!(output.status.success() && !stderr(&output).contains("pipe"), "{line}: {output:?}");
    }
}

#[test]
fn a_daemon_that_is_not_running_is_status_3_but_critical_for_monitoring() {
    let directory = directory();
    for line in ["status", "status --check", "why", "wait web master --timeout 0.2", "reload"] {
        let output = vrrpd(&directory, &format!("{line} -r none.pid")).output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout).into_owned() + &stderr(&output);
        assert_eq!(output.status.code(), Some(if line == "status --check" { 2 } else { 3 }), "{line}");
        assert!(text.contains("none.pid.d") && !text.contains("os error"), "{line}: {text}");
        let message = text.trim_start_matches("CRITICAL - ").trim_start_matches("error: ");
        assert!(message.starts_with("vrrpd is not running"), "{line}: {text}");
    }
}

/// Runs `command` on a pseudo-terminal with 60 columns, and returns its output.
pub(crate) fn on_terminal(mut command: Command) -> String {
    let size = nix::pty::Winsize { ws_row: 24, ws_col: 60, ws_xpixel: 0, ws_ypixel: 0 };
    let pty = nix::pty::openpty(&size, None).unwrap();
    let mut child = command.stdout(pty.slave.try_clone().unwrap()).stderr(pty.slave).spawn().unwrap();
    drop(command);
    let mut output = Vec::new();
    // The end of the output is the error EIO.
    drop(File::from(pty.master).read_to_end(&mut output));
    child.wait().unwrap();
    String::from_utf8(output).unwrap()
}

#[test]
fn a_terminal_gets_color_and_wrapped_help_unless_the_environment_objects() {
    let directory = directory();
    let run = |line, name, value| {
        let mut command = vrrpd(&directory, line);
        command.env("TERM", "xterm").env(name, value);
        on_terminal(command)
    };
    for line in ["help status", "status --bogus", "status -r none.pid", "check none.conf"] {
        assert!(run(line, "NO_COLOR", "").contains('\x1b'), "{line}");
        assert!(!run(line, "NO_COLOR", "1").contains('\x1b'), "{line}");
        assert!(!run(line, "TERM", "dumb").contains('\x1b'), "{line}");
    }
    let width = |help: &str| help.lines().map(str::len).max().unwrap();
    assert!((50..=60).contains(&width(&run("help", "NO_COLOR", "1"))));
    let piped = vrrpd(&directory, "help").env("COLUMNS", "45").output().unwrap();
    assert!(width(&String::from_utf8(piped.stdout).unwrap()) <= 45);
}

#[test]
fn fmt_rewrites_only_configurations() {
    let directory = directory();
    let others = [("notify.py", "#!/usr/bin/python3\nif True:\n    print(1)\n"), ("key", "s3cr3t  key")];
    for (name, text) in others {
        fs::write(directory.path().join(name), text).unwrap();
    }
    let output = vrrpd(&directory, "fmt --write notify.py key a.conf").output().unwrap();
    assert_eq!(output.status.code(), Some(5));
    for (name, text) in others {
        assert_eq!(fs::read_to_string(directory.path().join(name)).unwrap(), text);
        assert!(stderr(&output).contains(&format!("{name}: skipped")), "{output:?}");
    }
    assert!(vrrpd(&directory, "fmt --check a.conf").status().unwrap().success());
}

/// Encodes a POSIX ACL that lets the owner and the user with `uid` read, but not the group.
fn acl(uid: u32) -> Vec<u8> {
    let entries =
        [(1u16, 6u16, u32::MAX), (2, 4, uid), (4, 0, u32::MAX), (16, 4, u32::MAX), (32, 0, u32::MAX)];
    let encode = |(tag, mode, id): (u16, u16, u32)| {
        [&tag.to_le_bytes()[..], &mode.to_le_bytes(), &id.to_le_bytes()].concat()
    };
    [2u32.to_le_bytes().to_vec(), entries.map(encode).concat()].concat()
}

#[test]
fn fmt_keeps_acls_and_hard_links() {
    const ACL: &str = "system.posix_acl_access";
    let directory = directory();
    let [with_acl, plain, linked, link] =
        ["a.conf", "b.conf", "c.conf", "link"].map(|name| directory.path().join(name));
    fs::write(&plain, UNFORMATTED).unwrap();
    fs::write(&linked, UNFORMATTED).unwrap();
    fs::hard_link(&linked, &link).unwrap();
    let own_acl = acl(nix::unistd::getuid().as_raw());
    xattr::set(&with_acl, ACL, &own_acl).unwrap();
    xattr::set(&directory, "system.posix_acl_default", &own_acl).unwrap();
    let attributes = |file: &Path| (xattr::get(file, ACL).unwrap(), fs::metadata(file).unwrap().mode());
    let before = [&with_acl, &plain, &linked].map(|file| attributes(file));

    assert!(vrrpd(&directory, "fmt --write a.conf b.conf c.conf").status().unwrap().success());
    assert!(vrrpd(&directory, "fmt --check a.conf b.conf c.conf link").status().unwrap().success());
    assert_eq!([&with_acl, &plain, &linked].map(|file| attributes(file)), before);
    assert_eq!(fs::metadata(&link).unwrap().nlink(), 2);
    assert_eq!(fs::read_dir(&directory).unwrap().count(), 4, "no temporary file is left");
}

#[test]
fn fmt_loses_nothing_if_the_new_content_does_not_fit() {
    // The file is below the limit of 1 KiB before formatting, and above it afterwards.
    let text = format!("global_defs {{\n{}}}\n", "#\n".repeat(400));
    for links in [1, 2] {
        let directory = directory();
        let file = directory.path().join("a.conf");
        fs::write(&file, &text).unwrap();
        if links == 2 {
            fs::hard_link(&file, directory.path().join("link")).unwrap();
        }
        let script = r#"ulimit -f 1; exec "$0" fmt --write a.conf"#;
        let output =
            Command::new("bash").args(["-c", script, VRRPD]).current_dir(&directory).output().unwrap();
        assert_eq!(output.status.code(), Some(4), "{output:?}");
        assert_eq!(fs::read_to_string(&file).unwrap(), text);
        assert_eq!(fs::read_dir(&directory).unwrap().count(), links);
    }
}

#[test]
fn genhash_escapes_control_characters_in_the_response() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let server = thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        BufReader::new(&stream).lines().find(|line| line.as_ref().unwrap().is_empty());
        stream
            .write_all("HTTP/1.0 200 OK\r\nServer: \x1b[2J\u{9b}\u{202e}\r\n\r\n\x1b[2J".as_bytes())
            .unwrap();
    });
    let output = vrrpd(&directory(), &format!("--genhash -v -s 127.0.0.1 -p {port} -u /"))
        .current_dir("/")
        .output()
        .unwrap();
    server.join().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    assert!(text.contains("Server: \\x1b[2J\\u{9b}\\u{202e}\r\n") && !text.contains('\x1b'), "{text}");
}

#[test]
fn the_bash_script_completes_words_and_files() {
    let directory = directory();
    let script = r#"eval "$("$0" completions bash)"; COMP_LINE="$0 $1"; shift
        COMP_WORDS=("$0" "$@") COMP_CWORD=$# COMP_WORDBREAKS=' =:'; _vrrpd; echo "${COMPREPLY[*]}""#;
    for (line, words, expected) in [
        ("mai", "mai", "maintenance"),
        ("maintenance ", "maintenance ", "on pause off"),
        ("check --deny=warn", "check --deny = warn", "warnings"),
        ("check a.", "check a.", "a.conf"),
        ("why -r none.pid ", "why -r none.pid ", ""),
    ] {
        let mut bash = Command::new("bash");
        let output = bash
            .args(["-c", script, VRRPD, line])
            .args(words.split(' '))
            .current_dir(&directory)
            .output()
            .unwrap();
        assert_eq!(
            (String::from_utf8_lossy(&output.stdout).trim_end(), &*stderr(&output)),
            (expected, ""),
            "{line}"
        );
    }
}

#[test]
fn pwd_is_absolute_for_a_file_that_is_named_by_a_relative_path() {
    let directory = directory();
    fs::create_dir(directory.path().join("lb1")).unwrap();
    for (file, included) in [("main.conf", "a.conf"), ("lb1/main.conf", "../a.conf")] {
        fs::write(directory.path().join(file), format!("includea ${{_PWD}}/{included}\n")).unwrap();
        let output = vrrpd(&directory, &format!("check {file}")).output().unwrap();
        assert!(output.status.success(), "{file}: {}", stderr(&output));
    }
}

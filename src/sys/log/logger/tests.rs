//! Tests of the log lines that reach syslog and the console.

use std::os::unix::net::UnixDatagram;

use tracing::{debug, error, info, info_span, subscriber, trace, warn};

use super::*;

/// Runs `act` with a log and returns what the system log received, without the time of day.
fn logged(detail: u8, act: impl FnOnce()) -> Vec<String> {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("log");
    let system = UnixDatagram::bind(&path).unwrap();
    system.set_nonblocking(true).unwrap();
    let ident = "vrrpd_vrrp".to_owned();
    let settings =
        LogSettings { ident, facility: Facility::Local(1), syslog: true, stderr: false, file: None, detail };
    let log = Log::new(&settings, &path, Console::new(stderr()));
    subscriber::with_default(Registry::default().with(log), act);
    let mut buffer = [0; 8192];
    std::iter::from_fn(|| system.recv(&mut buffer).ok().map(|length| untimed(&buffer[..length]))).collect()
}

fn untimed(line: &[u8]) -> String {
    let line = String::from_utf8(line.to_vec()).unwrap();
    let (priority, rest) = line.split_at(line.find('>').unwrap() + 1);
    assert_eq!(rest.as_bytes()[15], b' ', "15 characters of time in {line:?}");
    let own = format!("[{}]", process::id());
    format!("{priority}{}", rest[16..].replace(&own, "[PID]"))
}

#[test]
fn instance_name_prefixes_the_message() {
    let lines = logged(0, || {
        info!(instance = "VI_1", "Entering MASTER STATE");
        let _span = info_span!("vrrp", instance = %"VI_2").entered();
        info!("Entering BACKUP STATE");
        warn!(instance = "VI_3", "own name before that of the span");
    });
    insta::assert_snapshot!(lines.join("\n"), @"
    <142>vrrpd_vrrp[PID]: (VI_1) Entering MASTER STATE
    <142>vrrpd_vrrp[PID]: (VI_2) Entering BACKUP STATE
    <140>vrrpd_vrrp[PID]: (VI_3) own name before that of the span
    ");
}

#[test]
fn a_console_line_looks_like_one_of_keepalived() {
    let (reader, writer) = io::pipe().unwrap();
    let (ident, facility) = ("vrrpd".to_owned(), Facility::Daemon);
    let settings = LogSettings { ident, facility, syslog: false, stderr: true, file: None, detail: 0 };
    let log = Log::new(&settings, Path::new("/nonexistent"), Console::new(writer));
    subscriber::with_default(Registry::default().with(log), || {
        info!(instance = "VI_1", "Entering MASTER STATE")
    });
    let line = io::read_to_string(reader).unwrap();
    let (time, text) = line.split_at(24);
    assert_eq!(text, ": (VI_1) Entering MASTER STATE\n");
    let form = |c: char| {
        if c.is_ascii_digit() {
            '9'
        } else if c.is_alphabetic() {
            'a'
        } else {
            c
        }
    };
    let time: String = time.chars().map(form).collect();
    assert!(["aaa aaa 99 99:99:99 9999", "aaa aaa  9 99:99:99 9999"].contains(&&*time), "{time}");
}

#[test]
fn caller_gets_only_errors_until_it_is_detached() {
    let (reader, writer) = io::pipe().unwrap();
    let (ident, facility) = ("vrrpd".to_owned(), Facility::Daemon);
    let settings = LogSettings { ident, facility, syslog: false, stderr: false, file: None, detail: 0 };
    let log = Log::new(&settings, Path::new("/nonexistent"), Console::new(stderr()));
    let handle = log.handle.clone();
    subscriber::with_default(Registry::default().with(log), || {
        handle.attach_caller("vrrpd", writer.into());
        warn!("a warning");
        error!("no such\nfile");
        handle.write_to_caller("it runs already");
        handle.detach_caller();
        error!("later");
    });
    let output = io::read_to_string(reader).unwrap();
    assert_eq!(output, "vrrpd: no such file\nvrrpd: it runs already\n");
}

#[test]
fn fields_follow_the_message() {
    let lines = logged(0, || error!(from = %"10.0.0.1", count = 3, why = ?Some("x"), "dropped"));
    assert_eq!(lines, ["<139>vrrpd_vrrp[PID]: dropped from=10.0.0.1 count=3 why=Some(\"x\")"]);
}

#[test]
fn detail_chooses_the_levels() {
    let act = || {
        info!("info");
        debug!("debug");
        trace!("trace");
    };
    assert_eq!([0, 1, 2].map(|detail| logged(detail, act).len()), [1, 2, 3]);
}

#[test]
fn control_characters_cannot_forge_a_line() {
    let lines = logged(0, || info!(instance = "a\nb", name = "\u{1b}[2J", "c\r\nd"));
    assert_eq!(lines, ["<142>vrrpd_vrrp[PID]: (a b) c  d name= [2J"]);
}

#[test]
fn held_lines_are_written_in_order_when_asked_or_at_a_panic_and_lost_ones_are_counted() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("log");
    let system = UnixDatagram::bind(&path).unwrap();
    system.set_nonblocking(true).unwrap();
    let settings = LogSettings {
        ident: "vrrpd".to_owned(),
        facility: Facility::Daemon,
        syslog: true,
        stderr: false,
        file: None,
        detail: 0,
    };
    let log = Log::new(&settings, &path, Console::new(stderr()));
    let held = log.handle.clone().defer();
    let mut line = [0; 512];
    let mut next = || {
        let len = system.recv(&mut line).ok()?;
        Some(String::from_utf8_lossy(&line[..len]).into_owned())
    };
    subscriber::with_default(Registry::default().with(log), || {
        info!("first");
        warn!("second");
        assert_eq!(next(), None);
        held.write_some();
        assert!(next().is_some_and(|line| line.ends_with("first")));
        assert!(next().is_some_and(|line| line.ends_with("second")));
        info!("third");
        held.log.log_panic("panicked at this test:\nand why", &Backtrace::disabled());
        assert!(next().is_some_and(|line| line.ends_with("third")));
        assert!(next().is_some_and(|line| line.ends_with("panicked at this test: and why")));
        for _ in 0..Sinks::MAX_DEFERRED + 3 {
            info!("many");
        }
        assert_eq!(held.log.sinks().overflow, 3);
        assert!(held.write_some(), "more than adverts may wait for");
        while held.write_some() {}
        assert_eq!(held.log.sinks().overflow, 0);
        drop(held);
        while next().is_some() {}
        info!("at once");
        let since: Vec<String> = std::iter::from_fn(&mut next).collect();
        assert!(since.last().is_some_and(|line| line.ends_with("at once")), "{since:?}");
    });
}

#[test]
fn waiting_for_room_loses_no_line() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("log");
    let system = UnixDatagram::bind(&path).unwrap();
    let (ident, facility) = ("vrrpd".to_owned(), Facility::Daemon);
    let settings = LogSettings { ident, facility, syslog: true, stderr: false, file: None, detail: 0 };
    let log = Log::new(&settings, &path, Console::new(stderr()));
    let handle = log.handle.clone();
    std::thread::scope(|scope| {
        scope.spawn(|| {
            let mut line = [0; 512];
            for number in 0..5000 {
                let length = system.recv(&mut line).unwrap();
                let text = String::from_utf8_lossy(&line[..length]).into_owned();
                assert!(text.ends_with(&format!(": line {number}")), "{text}");
            }
        });
        subscriber::with_default(Registry::default().with(log), || {
            for number in 0..5000 {
                handle.wait_for_room(Duration::from_secs(10));
                info!("line {number}");
            }
        });
    });
}

#[test]
fn an_endless_text_is_cut_at_a_character() {
    let lines = logged(0, || info!("{}", "é".repeat(10_000)));
    assert!((3900..=4000).contains(&lines[0].len()), "{}", lines[0].len());
}

#[test]
fn panic_is_logged_with_its_backtrace() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("log");
    let (ident, facility, file) = ("vrrpd".to_owned(), Facility::Daemon, Some(path.clone()));
    let settings = LogSettings { ident, facility, syslog: false, stderr: false, file, detail: 0 };
    let log = Log::new(&settings, Path::new("/nonexistent"), Console::new(stderr()));
    let handle = log.handle.clone();
    subscriber::with_default(Registry::default().with(log), || {
        handle.log_panic("panicked", &Backtrace::force_capture());
    });
    let output = std::fs::read_to_string(path).unwrap();
    assert!(
        output.lines().skip(1).any(|line| line.contains("panic_is_logged_with_its_backtrace")),
        "{output}"
    );
}

//! The `Health checkers` section of `keepalived_check.data`: each health check's settings and last result.

use std::net::IpAddr;
use std::time::Duration;

use chrono::{DateTime, Local};
use vrrpd_model::config::TrackFile;
use vrrpd_model::config::virtual_server::{
    Checker, FileCheck, HttpGet, HttpProtocol, MiscCheck, UdpCheck, Url,
};
use vrrpd_proto::balancer::{BalancerSnapshot, CheckFailure, CheckSnapshot, Outcome, ScriptEnd, Target};

use super::page::Page;
use super::values::{micros, on, precise_seconds, unix_time, weight, yes};

/// The HELO name that keepalived's `SMTP_CHECK` uses by default.
const HELO: &str = "smtpchecker.keepalived.org";

pub(super) fn write_check(page: &mut Page, checker: &Checker, check: &CheckSnapshot, is_suspended: bool) {
    page.field("Enabled", yes(!is_suspended));
    page.field("Up", yes(check.is_up));
    page.field("Has run", yes(check.has_run));
    page.field("Current weight", check.weight_adjustment);
    if !matches!(checker, Checker::File(_) | Checker::Bfd(_)) {
        write_schedule(page, checker, check);
    }
    page.field("Log all failures", yes(check.timing.log_all_failures));
    if let Some(target) = check.target.as_ref().filter(|_| !matches!(checker, Checker::Misc(_))) {
        write_connection(page, target);
    }
    match checker {
        Checker::Tcp(_) => page.field("Keepalive method", "TCP_CHECK"),
        Checker::Ping(_) => page.field("Keepalive method", "PING_CHECK"),
        Checker::Udp(udp) => write_udp(page, udp),
        Checker::Dns(dns) => {
            page.field("Keepalive method", "DNS_CHECK");
            page.field("Type", dns.kind.name());
            page.field("Name", dns.name.as_deref().unwrap_or_default());
        }
        Checker::Smtp(smtp) => {
            page.field("Keepalive method", "SMTP_CHECK");
            page.field("helo", smtp.helo_name.as_deref().unwrap_or(HELO));
        }
        Checker::Http(http) => write_http(page, http, check),
        Checker::Misc(misc) => write_misc(page, misc, check),
        Checker::File(file) => {
            page.field("Keepalive method", "FILE_CHECK");
            page.item(format_args!("Tracked file = {}", file.track_file));
            page.item("Reloaded = No");
        }
        Checker::Bfd(bfd) => {
            page.field("Keepalive method", "BFD_CHECK");
            page.field("Name", &bfd.bfd_instance);
            page.note(format_args!("Alpha is {}", on(check.timing.alpha)));
        }
    }
}

fn write_schedule(page: &mut Page, checker: &Checker, check: &CheckSnapshot) {
    page.field("Alpha", yes(check.timing.alpha));
    page.field("Delay loop", micros(check.timing.delay_loop));
    page.field("Warmup", micros(check.timing.warmup));
    page.field("Retries", check.timing.retry);
    if check.timing.retry > 0 {
        page.field("Delay before retry", micros(check.timing.delay_before_retry));
        // keepalived shows the retries as used up before the first run, and after a failed HTTP check.
        let tries = match (check.has_run, checker) {
            (false, _) => check.timing.retry,
            (true, Checker::Http(_)) if !check.is_up => check.timing.retry.saturating_add(1),
            (true, _) => check.failures,
        };
        page.field("Retries iterations", tries);
    }
    let default = match checker {
        Checker::Http(_) => 3,
        Checker::Dns(_) => 0,
        _ => 1,
    };
    page.field("Default delay before retry", micros(Duration::from_secs(default)));
}

fn write_connection(page: &mut Page, target: &Target) {
    let at = |address: IpAddr, port: u16| format!("[{address}]:{port}");
    page.note("Connection");
    page.item(format_args!("Dest = {}", at(target.address, target.port)));
    if let Some(own) = target.source {
        page.item(format_args!("Bind to = {}", at(own, target.source_port)));
    }
    if let Some(interface) = &target.interface {
        page.item(format_args!("Bind i/f = {interface}"));
    }
    if target.fwmark != 0 {
        page.item(format_args!("Mark = {}", target.fwmark));
    }
    page.item(format_args!("Timeout = {}", precise_seconds(target.timeout)));
}

fn write_udp(page: &mut Page, udp: &UdpCheck) {
    page.field("Keepalive method", "UDP_CHECK");
    if udp.payload.is_empty() {
        page.field("Payload specified", "no");
    } else {
        page.field("Payload len", udp.payload.len());
    }
    page.field("Require reply", yes(udp.reply.is_some()));
    let Some(reply) = &udp.reply else { return };
    page.item(format_args!("Min reply length = {}", udp.min_reply));
    page.item(format_args!("Max reply length = {}", udp.max_reply));
    page.item(format_args!("Reply data len = {}", reply.len()));
    if !reply.is_empty() {
        let masked = reply.iter().any(|(_, mask)| *mask != u8::MAX);
        page.item(format_args!("Reply data mask = {}", yes(masked)));
    }
}

fn write_http(page: &mut Page, http: &HttpGet, check: &CheckSnapshot) {
    let set = |value: bool| if value { "set" } else { "unset" };
    let version = match http.protocol {
        HttpProtocol::V1_0 => "1.0",
        HttpProtocol::V1_0Close => "1.0C",
        HttpProtocol::V1_1 => "1.1",
    };
    let kind = if http.tls { "SSL_GET" } else { "HTTP_GET" };
    page.field("Keepalive method", format_args!("{kind}, http protocol {version}"));
    page.optional_field("Virtualhost", &http.virtualhost);
    page.note(format_args!("Enable SNI {}", set(http.sni)));
    page.optional_field("SNI name", &http.sni_name);
    page.note(format_args!("Fast recovery {}", set(http.fast_recovery)));
    if http.tls {
        page.note(format_args!("tls_compliant {}", set(http.tls_compliant)));
    }
    for url in &http.urls {
        page.field("Checked url", &url.path);
        write_url(page, url, set(url.tls_compliant.unwrap_or(http.tls && http.tls_compliant)));
    }
    let failed = check.failed_url.and_then(|index| http.urls.get(index));
    page.optional_field("Failed URL", &failed.map(|url| &url.path));
}

fn write_url(page: &mut Page, url: &Url, tls_compliant: &str) {
    if let Some(digest) = &url.digest {
        page.item(format_args!("digest = {digest}"));
    }
    page.item(format_args!("tls_compliant {tls_compliant}"));
    page.item("HTTP Status Code(s)");
    let default = [(200, 299)];
    let codes = if url.status_codes.is_empty() { &default[..] } else { &url.status_codes };
    for (first, last) in codes {
        let end = if first == last { String::new() } else { format!("-{last}") };
        page.item(format_args!("  {first}{end}"));
    }
    if let Some(name) = &url.virtualhost {
        page.item(format_args!("Virtual host = {name}"));
    }
    let Some(regex) = &url.regex else { return };
    page.item(format_args!("Regex = \"{regex}\""));
    if url.regex_no_match {
        page.item("Regex no match");
    }
    if url.regex_min_offset > 0 || url.regex_max_offset.is_some() {
        let (min, max) = (url.regex_min_offset, url.regex_max_offset.unwrap_or(0));
        page.item(format_args!("Regex min offset = {min}, max_offset = {max}"));
    }
    let options: String = url.regex_options.iter().map(|option| format!(" {option}")).collect();
    page.item(format_args!("Regex options:{options}"));
    if let Some((start, maximum)) = url.regex_stack {
        page.item(format_args!("Regex stack start {start}, max {maximum}"));
    }
}

fn write_misc(page: &mut Page, misc: &MiscCheck, check: &CheckSnapshot) {
    let snapshot = page.snapshot();
    page.field("Keepalive method", "MISC_CHECK");
    let path = page.scripts().executed(&misc.command);
    page.optional_field("path", &path);
    let script = page.scripts().command_line(&misc.command);
    page.optional_field("script", &script);
    page.field("timeout", misc.timeout.unwrap_or_default().as_secs());
    page.field("dynamic", if misc.dynamic { "YES" } else { "NO" });
    let account = page.scripts().account(misc.command.account.as_ref());
    page.field("uid:gid", account);
    if let Some((at, outcome)) = &check.last_run {
        let date: DateTime<Local> = (std::time::UNIX_EPOCH + snapshot.unix(*at)).into();
        let date = date.format("%a %b %e %H:%M:%S %Y%.6f");
        let ran = format!("{} ({date})", unix_time(snapshot, *at));
        page.field("Last ran", ran);
        page.field("Last status", exit_status(outcome));
    }
}

pub(super) fn write_track_file(page: &mut Page, file: &TrackFile, balancer: &BalancerSnapshot) {
    let model = &page.snapshot().model;
    page.object("Track file", &file.name);
    page.field("File", &file.path);
    page.field("Status", balancer.file_values.get(&file.path).unwrap_or(&0));
    page.field("Weight", weight(file.weight.get(), file.reverse));
    let mut users = Vec::new();
    for (server, state) in model.virtual_servers.iter().zip(&balancer.servers) {
        for (real, real_state) in server.real_servers.iter().zip(&state.reals) {
            for checker in &real.checkers {
                if let Checker::File(check) = checker
                    && check.track_file == file.name
                {
                    let weight = weight_of(check, &model.track_files);
                    users.push(format!("{} -> {}, weight {weight}", state.name, real_state.name));
                }
            }
        }
    }
    page.list("Tracking instances :", users);
}

/// Formats the weight of a `FILE_CHECK`, which multiplies the number in its file. It defaults to the weight
/// in the `track_file` block.
pub(super) fn weight_of(check: &FileCheck, files: &[TrackFile]) -> String {
    let file = files.iter().find(|file| file.name == check.track_file);
    let own = check.weight.map(|weight| (weight, check.reverse));
    let of_file = file.map(|file| (file.weight.get().into(), file.reverse));
    own.or(of_file).map_or_else(String::new, |(value, reverse)| weight(value, reverse))
}

/// Formats a `MISC_CHECK` result: the exit status, or a description if the script did not exit normally.
fn exit_status(outcome: &Outcome) -> String {
    match outcome {
        Outcome::Passed { weight } => weight.map_or(0, |weight| weight + 2).to_string(),
        Outcome::CommandNotFound => "0".to_owned(),
        // The script's output is left out, because `umask` can make a dump readable by all users.
        Outcome::Failed(CheckFailure::Script { end: ScriptEnd::Exited(status), .. }) => status.to_string(),
        Outcome::Failed(CheckFailure::Script { end, .. }) => end.to_string(),
        Outcome::Failed(CheckFailure::Network { reason, .. }) => reason.to_string(),
        Outcome::Unknown(reason) => reason.clone(),
    }
}

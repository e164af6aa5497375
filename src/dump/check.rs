//! The `Health checkers` section of `keepalived_check.data`: each health check's settings and last result.

use std::net::IpAddr;
use std::time::Duration;

use chrono::{DateTime, Local};
use vrrpd_model::config::TrackFile;
use vrrpd_model::config::virtual_server::{
    Checker, DnsType, FileCheck, HttpGet, HttpProtocol, MiscCheck, UdpCheck, Url,
};
use vrrpd_proto::balancer::{CheckStanding, Outcome, Standing, Target};

use super::Data;
use super::real_server::seconds;
use super::values::{on, yes};

/// The HELO name that keepalived's `SMTP_CHECK` uses by default.
const HELO: &str = "smtpchecker.keepalived.org";

impl Data<'_> {
    pub(super) fn check(&mut self, checker: &Checker, check: &CheckStanding, is_suspended: bool) {
        self.page.field("Enabled", yes(!is_suspended));
        self.page.field("Up", yes(check.is_up));
        self.page.field("Has run", yes(check.has_run));
        self.page.field("Current weight", check.adds);
        if !matches!(checker, Checker::File(_) | Checker::Bfd(_)) {
            self.rhythm(checker, check);
        }
        self.page.field("Log all failures", yes(check.log_all_failures));
        if let Some(target) = check.target.as_ref().filter(|_| !matches!(checker, Checker::Misc(_))) {
            self.connection(target);
        }
        match checker {
            Checker::Tcp(_) => self.page.field("Keepalive method", "TCP_CHECK"),
            Checker::Ping(_) => self.page.field("Keepalive method", "PING_CHECK"),
            Checker::Udp(udp) => self.udp(udp),
            Checker::Dns(dns) => {
                self.page.field("Keepalive method", "DNS_CHECK");
                self.page.field("Type", dns_word(dns.kind));
                self.page.field("Name", dns.name.as_deref().unwrap_or_default());
            }
            Checker::Smtp(smtp) => {
                self.page.field("Keepalive method", "SMTP_CHECK");
                self.page.field("helo", smtp.helo_name.as_deref().unwrap_or(HELO));
            }
            Checker::Http(http) => self.http(http, check),
            Checker::Misc(misc) => self.misc(misc, check),
            Checker::File(file) => {
                self.page.field("Keepalive method", "FILE_CHECK");
                self.page.item(format_args!("Tracked file = {}", file.track_file));
                self.page.item("Reloaded = No");
            }
            Checker::Bfd(bfd) => {
                self.page.field("Keepalive method", "BFD_CHECK");
                self.page.field("Name", &bfd.bfd_instance);
                self.page.note(format_args!("Alpha is {}", on(check.alpha)));
            }
        }
    }

    fn rhythm(&mut self, checker: &Checker, check: &CheckStanding) {
        let micros = |time: Duration| format!("{} us", time.as_micros());
        self.page.field("Alpha", yes(check.alpha));
        self.page.field("Delay loop", micros(check.delay_loop));
        self.page.field("Warmup", micros(check.warmup));
        self.page.field("Retries", check.retry);
        if check.retry > 0 {
            self.page.field("Delay before retry", micros(check.delay_before_retry));
            // keepalived shows the retries as used up before the first run, and after a failed HTTP check.
            let tries = match (check.has_run, checker) {
                (false, _) => check.retry,
                (true, Checker::Http(_)) if !check.is_up => check.retry.saturating_add(1),
                (true, _) => check.failures,
            };
            self.page.field("Retries iterations", tries);
        }
        let fallback = match checker {
            Checker::Http(_) => 3,
            Checker::Dns(_) => 0,
            _ => 1,
        };
        self.page.field("Default delay before retry", micros(Duration::from_secs(fallback)));
    }

    fn connection(&mut self, target: &Target) {
        let at = |address: IpAddr, port: u16| format!("[{address}]:{port}");
        self.page.note("Connection");
        self.page.item(format_args!("Dest = {}", at(target.address, target.port)));
        if let Some(own) = target.source {
            self.page.item(format_args!("Bind to = {}", at(own, target.source_port)));
        }
        if let Some(interface) = &target.interface {
            self.page.item(format_args!("Bind i/f = {interface}"));
        }
        if target.fwmark != 0 {
            self.page.item(format_args!("Mark = {}", target.fwmark));
        }
        self.page.item(format_args!("Timeout = {}", seconds(target.timeout)));
    }

    fn udp(&mut self, udp: &UdpCheck) {
        self.page.field("Keepalive method", "UDP_CHECK");
        if udp.payload.is_empty() {
            self.page.field("Payload specified", "no");
        } else {
            self.page.field("Payload len", udp.payload.len());
        }
        self.page.field("Require reply", yes(udp.reply.is_some()));
        let Some(reply) = &udp.reply else { return };
        self.page.item(format_args!("Min reply length = {}", udp.min_reply));
        self.page.item(format_args!("Max reply length = {}", udp.max_reply));
        self.page.item(format_args!("Reply data len = {}", reply.len()));
        if !reply.is_empty() {
            let masked = reply.iter().any(|(_, mask)| *mask != u8::MAX);
            self.page.item(format_args!("Reply data mask = {}", yes(masked)));
        }
    }

    fn http(&mut self, http: &HttpGet, check: &CheckStanding) {
        let set = |value: bool| if value { "set" } else { "unset" };
        let version = match http.protocol {
            HttpProtocol::V1_0 => "1.0",
            HttpProtocol::V1_0Close => "1.0C",
            HttpProtocol::V1_1 => "1.1",
        };
        let kind = if http.tls { "SSL_GET" } else { "HTTP_GET" };
        self.page.field("Keepalive method", format_args!("{kind}, http protocol {version}"));
        self.page.fields("Virtualhost", &http.virtualhost);
        self.page.note(format_args!("Enable SNI {}", set(http.sni)));
        self.page.fields("SNI name", &http.sni_name);
        self.page.note(format_args!("Fast recovery {}", set(http.fast_recovery)));
        if http.tls {
            self.page.note(format_args!("tls_compliant {}", set(http.tls_compliant)));
        }
        for url in &http.urls {
            self.page.field("Checked url", &url.path);
            self.url(url, set(url.tls_compliant.unwrap_or(http.tls && http.tls_compliant)));
        }
        let failed = check.failed_page.and_then(|page| http.urls.get(page));
        self.page.fields("Failed URL", &failed.map(|url| &url.path));
    }

    fn url(&mut self, url: &Url, tls_compliant: &str) {
        if let Some(digest) = &url.digest {
            self.page.item(format_args!("digest = {digest}"));
        }
        self.page.item(format_args!("tls_compliant {tls_compliant}"));
        self.page.item("HTTP Status Code(s)");
        let fallback = [(200, 299)];
        let codes = if url.status_codes.is_empty() { &fallback[..] } else { &url.status_codes };
        for (first, last) in codes {
            let end = if first == last { String::new() } else { format!("-{last}") };
            self.page.item(format_args!("  {first}{end}"));
        }
        if let Some(name) = &url.virtualhost {
            self.page.item(format_args!("Virtual host = {name}"));
        }
        let Some(regex) = &url.regex else { return };
        self.page.item(format_args!("Regex = \"{regex}\""));
        if url.regex_no_match {
            self.page.item("Regex no match");
        }
        if url.regex_min_offset > 0 || url.regex_max_offset.is_some() {
            let (min, max) = (url.regex_min_offset, url.regex_max_offset.unwrap_or(0));
            self.page.item(format_args!("Regex min offset = {min}, max_offset = {max}"));
        }
        let options: String = url.regex_options.iter().map(|option| format!(" {option}")).collect();
        self.page.item(format_args!("Regex options:{options}"));
        if let Some((start, maximum)) = url.regex_stack {
            self.page.item(format_args!("Regex stack start {start}, max {maximum}"));
        }
    }

    fn misc(&mut self, misc: &MiscCheck, check: &CheckStanding) {
        self.page.field("Keepalive method", "MISC_CHECK");
        let path = self.executed(&misc.command);
        self.page.fields("path", &path);
        let script = self.words(&misc.command);
        self.page.fields("script", &script);
        self.page.field("timeout", misc.timeout.unwrap_or_default().as_secs());
        self.page.field("dynamic", if misc.dynamic { "YES" } else { "NO" });
        let account = self.account(misc.command.account.as_ref());
        self.page.field("uid:gid", account);
        if let Some((at, outcome)) = &check.last_run {
            let date: DateTime<Local> = (std::time::UNIX_EPOCH + self.snapshot.unix(*at)).into();
            let date = date.format("%a %b %e %H:%M:%S %Y%.6f");
            let ran = format!("{} ({date})", self.unix(*at));
            self.page.field("Last ran", ran);
            self.page.field("Last status", status_word(outcome));
        }
    }

    pub(super) fn checked_file(&mut self, file: &TrackFile, standing: &Standing) {
        let model = &self.snapshot.model;
        self.page.object("Track file", &file.name);
        self.page.field("File", &file.path);
        self.page.field("Status", standing.numbers.get(&file.path).unwrap_or(&0));
        self.page.field("Weight", weighted(file.weight.get().into(), file.reverse));
        let mut users = Vec::new();
        for (server, standing) in model.virtual_servers.iter().zip(&standing.servers) {
            for (real, real_standing) in server.real_servers.iter().zip(&standing.reals) {
                for checker in &real.checkers {
                    if let Checker::File(check) = checker
                        && check.track_file == file.name
                    {
                        let weight = weight_of(check, &model.track_files);
                        users.push(format!("{} -> {}, weight {weight}", standing.name, real_standing.name));
                    }
                }
            }
        }
        self.page.list("Tracking instances :", users);
    }
}

/// Formats the weight of a `FILE_CHECK`, which multiplies the number in its file. It defaults to the weight
/// in the `track_file` block.
pub(super) fn weight_of(check: &FileCheck, files: &[TrackFile]) -> String {
    let file = files.iter().find(|file| file.name == check.track_file);
    let own = check.weight.map(|weight| (weight, check.reverse));
    let of_file = file.map(|file| (file.weight.get().into(), file.reverse));
    own.or(of_file).map_or_else(String::new, |(weight, reverse)| weighted(weight, reverse))
}

fn weighted(weight: i32, reverse: bool) -> String {
    format!("{weight}{}", if reverse { " reverse" } else { "" })
}

/// Formats a `MISC_CHECK` result: the exit status, or a description if the script did not exit normally.
//=> exit_status
fn status_word(outcome: &Outcome) -> String {
    match outcome {
        Outcome::Passed { weight } => weight.map_or(0, |weight| weight + 2).to_string(),
        Outcome::Failed(reason) => reason.strip_prefix("exited with status ").unwrap_or(reason).to_owned(),
        Outcome::Unknown(reason) => reason.clone(),
    }
}

//=> dns_type_name
fn dns_word(kind: DnsType) -> &'static str {
    match kind {
        DnsType::A => "A",
        DnsType::Ns => "NS",
        DnsType::Cname => "CNAME",
        DnsType::Soa => "SOA",
        DnsType::Mx => "MX",
        DnsType::Txt => "TXT",
        DnsType::Aaaa => "AAAA",
        DnsType::Rrsig => "RRSIG",
        DnsType::Dnskey => "DNSKEY",
    }
}

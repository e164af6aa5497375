//! The resolved configuration of a health check: its timing and what it tests, with all defaults applied.

use std::sync::Arc;
use std::time::Duration;

use vrrpd_model::config::virtual_server::{
    CONNECT_TIMEOUT, Checker, Connection, DELAY_LOOP, FileCheck, HttpGet, RealServer, Schedule, Service, Url,
    VirtualServer,
};
use vrrpd_model::config::{Command, Model};

use super::{ProbeKind, ServerProbe, Target, UrlProbe};

/// The resolved configuration of one health check.
#[derive(Clone, Debug)]
pub(super) struct CheckPlan {
    pub(super) timing: Timing,
    pub(super) subject: Subject,
}

/// The timing and retry settings of a health check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timing {
    /// Number of failed probes that are retried before the check fails.
    pub retry: u32,
    pub delay_before_retry: Duration,
    /// The period over which the first probes of all health checks are spread.
    pub warmup: Duration,
    pub delay_loop: Duration,
    /// The health check starts down and must pass before the real server gets traffic.
    pub alpha: bool,
    pub log_all_failures: bool,
    /// Whether the health check's failures are ignored until its first success. Set for a `MISC_CHECK` whose script
    /// keepalived would refuse to run.
    pub unproven: bool,
}

/// What a health check is based on: network probes, a tracked file or a BFD session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Subject {
    /// Probes that run in sequence and must all pass.
    Probes { probes: Probes, fast_recovery: bool },
    /// A tracked file. Its value times `factor` is added to the weight; with factor 0, a nonzero value fails
    /// the check.
    File { path: String, factor: i64, reverse: bool },
    /// The BFD session of the `bfd_instance` with this name.
    Session(String),
}

/// The probes of one health check; never empty. The first is stored inline to save memory, since nearly all
/// of tens of thousands of checks have only one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Probes {
    pub(super) first: Arc<ServerProbe>,
    others: Vec<Arc<ServerProbe>>,
}

impl Probes {
    pub(super) fn get(&self, step: usize) -> Option<&Arc<ServerProbe>> {
        step.checked_sub(1).map_or(Some(&self.first), |other| self.others.get(other))
    }

    pub(super) fn last(&self) -> &Arc<ServerProbe> {
        self.others.last().unwrap_or(&self.first)
    }

    pub(super) fn count(&self) -> usize {
        1 + self.others.len()
    }
}

impl CheckPlan {
    /// Returns the command of a `MISC_CHECK` whose failures are ignored until its first success; `None` for
    /// other health checks.
    pub(super) fn unproven_command(&self) -> Option<&Command> {
        self.subject.program().filter(|_| self.timing.unproven).map(|(command, _)| command)
    }

    /// Returns the first probe of the health check; `None` for `FILE_CHECK` and `BFD_CHECK`, which send no probes.
    pub(super) fn first_probe(&self) -> Option<&ServerProbe> {
        if let Subject::Probes { probes, .. } = &self.subject { Some(&probes.first) } else { None }
    }
}

impl Subject {
    /// Whether two health checks test the same thing, so that results carry over a reload. The timeout of a
    /// `MISC_CHECK` is ignored.
    pub(super) fn is_same(&self, other: &Self) -> bool {
        match (self.program(), other.program()) {
            (Some(one), Some(other)) => one == other,
            _ => self == other,
        }
    }

    /// Returns the command of a `MISC_CHECK`, and whether it has `misc_dynamic`.
    pub(super) fn program(&self) -> Option<(&Command, bool)> {
        let Self::Probes { probes, .. } = self else { return None };
        match &probes.first.kind {
            ProbeKind::Misc { command, dynamic, .. } => Some((command, *dynamic)),
            _ => None,
        }
    }
}

/// The configuration blocks that enclose a health check and supply its defaults.
pub(super) struct CheckContext<'m> {
    pub(super) model: &'m Model,
    pub(super) server: &'m VirtualServer,
    pub(super) real: &'m RealServer,
}

/// The default retry settings of a health check type.
struct RetryDefaults {
    retry: u32,
    /// The default delay before a retry; `None` means the value of `delay_loop`.
    delay_before_retry: Option<Duration>,
}

const STANDARD: RetryDefaults = RetryDefaults { retry: 1, delay_before_retry: Some(Duration::from_secs(1)) };
const HTTP: RetryDefaults = RetryDefaults { retry: 1, delay_before_retry: Some(Duration::from_secs(3)) };
const DNS: RetryDefaults = RetryDefaults { retry: 3, delay_before_retry: None };
const MISC: RetryDefaults = RetryDefaults { retry: 0, delay_before_retry: Some(Duration::from_secs(1)) };

impl CheckContext<'_> {
    /// Applies the defaults to the health check `checker`. Returns `None` for a `FILE_CHECK` of an undefined
    /// `track_file` and for an `HTTP_GET` without URLs.
    pub(super) fn plan(&self, checker: &Checker) -> Option<CheckPlan> {
        let one = |schedule, defaults, connection, kind| {
            let first = Arc::new(ServerProbe { target: self.target(connection), kind });
            let probes = Probes { first, others: Vec::new() };
            let subject = Subject::Probes { probes, fast_recovery: false };
            Some(CheckPlan { timing: self.timing(schedule, &defaults), subject })
        };
        match checker {
            Checker::Tcp(check) => one(&check.schedule, STANDARD, &check.connection, ProbeKind::Tcp),
            Checker::Ping(check) => one(&check.schedule, STANDARD, &check.connection, ProbeKind::Ping),
            Checker::Udp(check) => {
                let (payload, reply) = (check.payload.clone(), check.reply.clone());
                let (min_reply, max_reply) = (check.min_reply, check.max_reply);
                let kind = ProbeKind::Udp { payload, reply, min_reply, max_reply };
                one(&check.schedule, STANDARD, &check.connection, kind)
            }
            Checker::Dns(check) => {
                let kind = ProbeKind::Dns { kind: check.kind, name: check.name.clone() };
                one(&check.schedule, DNS, &check.connection, kind)
            }
            Checker::Smtp(check) => {
                let kind = ProbeKind::Smtp { helo_name: check.helo_name.clone() };
                one(&check.schedule, STANDARD, &check.connection, kind)
            }
            Checker::Misc(check) => {
                let timeout = check.timeout.or(self.server.defaults.delay_loop).unwrap_or(DELAY_LOOP);
                let command = Box::new(check.command.clone());
                let kind = ProbeKind::Misc { command, timeout, dynamic: check.dynamic };
                let mut plan = one(&check.schedule, MISC, &Connection::default(), kind)?;
                plan.timing.unproven = check.unproven;
                Some(plan)
            }
            Checker::Http(check) => self.http(check),
            Checker::File(check) => {
                let timing = self.timing(&Schedule { alpha: Some(false), ..Schedule::default() }, &STANDARD);
                Some(CheckPlan { timing, subject: self.file(check)? })
            }
            Checker::Bfd(check) => {
                let timing = self.timing(&Schedule { alpha: check.alpha, ..Schedule::default() }, &STANDARD);
                Some(CheckPlan { timing, subject: Subject::Session(check.bfd_instance.clone()) })
            }
        }
    }

    fn timing(&self, schedule: &Schedule, defaults: &RetryDefaults) -> Timing {
        let (real, server) = (&self.real.defaults, &self.server.defaults);
        let global = &self.model.global.balancing;
        let delay_loop = schedule.delay_loop.or(real.delay_loop).or(server.delay_loop).unwrap_or(DELAY_LOOP);
        let before_retry = schedule.delay_before_retry.or(real.delay_before_retry);
        let before_retry = before_retry.or(server.delay_before_retry).or(defaults.delay_before_retry);
        Timing {
            retry: schedule.retry.or(real.retry).or(server.retry).unwrap_or(defaults.retry),
            delay_before_retry: before_retry.filter(|delay| !delay.is_zero()).unwrap_or(delay_loop),
            warmup: schedule.warmup.or(real.warmup).or(server.warmup).unwrap_or(delay_loop),
            delay_loop,
            alpha: schedule.alpha.or(real.alpha).or(server.alpha).unwrap_or(false),
            log_all_failures: schedule.log_all_failures.unwrap_or(global.log_all_failures),
            unproven: false,
        }
    }

    fn target(&self, connection: &Connection) -> Target {
        let service_port = match self.server.service {
            Service::Address { port, .. } => port,
            Service::Fwmark(_) | Service::Group(_) => 0,
        };
        let own_port = if self.real.port == 0 { service_port } else { self.real.port };
        let (real, server) = (&self.real.defaults, &self.server.defaults);
        let timeout = connection.timeout.or(real.connect_timeout).or(server.connect_timeout);
        Target {
            address: connection.address.unwrap_or(self.real.address),
            port: connection.port.unwrap_or(own_port),
            source: connection.source,
            source_port: connection.source_port.unwrap_or(0),
            interface: connection.interface.clone(),
            fwmark: connection.fwmark,
            timeout: timeout.unwrap_or(CONNECT_TIMEOUT),
        }
    }

    fn http(&self, check: &HttpGet) -> Option<CheckPlan> {
        let target = self.target(&check.connection);
        let probe = |url: &Url| {
            let virtualhost = url.virtualhost.as_ref().or(check.virtualhost.as_ref());
            let real = self.real.defaults.virtualhost.as_ref();
            let server = self.server.defaults.virtualhost.as_ref();
            // For SNI, keepalived takes the virtual server's name even if the real server has its own.
            let sni = virtualhost.or(server).or(real).filter(|_| check.sni);
            let kind = ProbeKind::Http(Box::new(UrlProbe {
                tls: check.tls,
                virtualhost: virtualhost.or(real).or(server).cloned(),
                protocol: check.protocol,
                sni: check.sni_name.as_ref().or(sni).cloned(),
                tls_compliant: url.tls_compliant.unwrap_or(check.tls_compliant),
                url: url.clone(),
            }));
            Arc::new(ServerProbe { target: target.clone(), kind })
        };
        let mut all = check.urls.iter().map(probe);
        let probes = Probes { first: all.next()?, others: all.collect() };
        let subject = Subject::Probes { probes, fast_recovery: check.fast_recovery };
        Some(CheckPlan { timing: self.timing(&check.schedule, &HTTP), subject })
    }

    fn file(&self, check: &FileCheck) -> Option<Subject> {
        let file = self.model.track_files.iter().find(|file| file.name == check.track_file)?;
        let (weight, reverse) = match check.weight {
            Some(weight) => (i64::from(weight), check.reverse),
            None => (i64::from(file.weight.get()), file.reverse),
        };
        let factor = if reverse { -weight } else { weight };
        Some(Subject::File { path: file.path.clone(), factor, reverse })
    }
}

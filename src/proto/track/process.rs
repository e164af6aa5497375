//! Matches and counts the processes of a `vrrp_track_process` block.

use std::sync::Arc;
use std::time::Duration;

use tracing::info;
use vrrpd_model::config::{ParameterMatch, TrackProcess};
use vrrpd_model::units::Instant;

/// The maximum length of a process name (`comm`) in the kernel.
const MAX_COMM_LEN: usize = 15;

/// The process count and quorum state of one `vrrp_track_process` block.
#[derive(Clone, Debug)]
pub struct Quorum {
    settings: Arc<TrackProcess>,
    processes: u32,
    /// Whether the number of matching processes is within the quorum; `None` before the first count.
    met: Option<bool>,
    /// When a change of the process quorum takes effect, after `fork_delay` or `terminate_delay`.
    changes_at: Option<Instant>,
}

impl Quorum {
    pub fn new(settings: Arc<TrackProcess>) -> Self {
        Self { settings, processes: 0, met: None, changes_at: None }
    }

    pub fn settings(&self) -> &Arc<TrackProcess> {
        &self.settings
    }

    /// Whether the number of matching processes is within the quorum. False before the first count.
    pub fn is_met(&self) -> bool {
        self.met.unwrap_or(false)
    }

    /// Returns the number of matching processes.
    pub fn processes(&self) -> u32 {
        self.processes
    }

    /// Returns when to call [`Self::handle_timeout`].
    pub fn deadline(&self) -> Option<Instant> {
        self.changes_at
    }

    /// Records the number of matching processes. Returns whether the quorum state changed. The first count
    /// takes effect without a delay.
    pub fn count(&mut self, now: Instant, processes: u32) -> bool {
        self.processes = processes;
        let met = self.settings.is_met_by(processes);
        let delay = match self.met {
            None => Duration::ZERO,
            Some(previous) if previous == met => {
                self.changes_at = None;
                return false;
            }
            Some(_) if met => self.settings.fork_delay,
            Some(_) => self.settings.terminate_delay,
        };
        if delay.is_zero() {
            return self.change(met);
        }
        self.changes_at.get_or_insert(now + delay);
        false
    }

    /// Applies a change of the process quorum whose delay has elapsed. Returns whether the quorum state
    /// changed.
    pub fn handle_timeout(&mut self, now: Instant) -> bool {
        match (self.changes_at, self.met) {
            (Some(at), Some(met)) if at <= now => self.change(!met),
            _ => false,
        }
    }

    fn change(&mut self, met: bool) -> bool {
        self.changes_at = None;
        let before = self.is_met();
        self.met = Some(met);
        if before != met {
            let what = if met { "has reached" } else { "has lost" };
            info!("Tracked process {} {what} its quorum", self.settings.name);
        }
        before != met
    }
}

/// Whether a process with this name and command line matches `settings`.
///
/// By default the kernel's 15-byte process name is compared. With a path, parameters or `full_command`, the
/// NUL-separated command line is compared instead.
pub fn matches_process(settings: &TrackProcess, name: &[u8], command_line: &[u8]) -> bool {
    let wanted = settings.process.as_bytes();
    if !needs_command_line(settings) {
        return name == &wanted[..wanted.len().min(MAX_COMM_LEN)];
    }
    let line = command_line.strip_suffix(b"\0").unwrap_or(command_line);
    let mut arguments = line.split(|byte| *byte == 0);
    arguments.next() == Some(wanted) && matches_arguments(settings, arguments)
}

/// Whether matching needs the process's command line rather than only its name.
pub fn needs_command_line(settings: &TrackProcess) -> bool {
    settings.full_command || settings.process.contains('/')
}

fn matches_arguments<'a>(settings: &TrackProcess, mut arguments: impl Iterator<Item = &'a [u8]>) -> bool {
    let Some(how) = settings.parameter_match else { return true };
    let Some((last, first)) = settings.parameters.split_last() else {
        return how != ParameterMatch::Exact || arguments.next().is_none();
    };
    let all_first = first.iter().all(|parameter| arguments.next() == Some(parameter.as_bytes()));
    let last_fits = |argument: &[u8]| match how {
        ParameterMatch::Exact | ParameterMatch::Partial => argument == last.as_bytes(),
        ParameterMatch::Initial => argument.starts_with(last.as_bytes()),
    };
    all_first
        && arguments.next().is_some_and(last_fits)
        && (how != ParameterMatch::Exact || arguments.next().is_none())
}

#[cfg(test)]
mod tests {
    use vrrpd_model::units::Weight;

    use super::*;

    fn process(line: &str, how: Option<ParameterMatch>, full_command: bool) -> TrackProcess {
        let mut arguments = line.split(' ').map(str::to_owned);
        let process = arguments.next().unwrap();
        let parameters: Vec<String> = arguments.collect();
        let parameter_match = how.or((!parameters.is_empty()).then_some(ParameterMatch::Exact));
        TrackProcess {
            name: "p".into(),
            weight: Weight::FAULT,
            reverse: false,
            process,
            parameters,
            parameter_match,
            full_command: full_command || parameter_match.is_some(),
            quorum: 1,
            quorum_max: None,
            terminate_delay: Duration::ZERO,
            fork_delay: Duration::ZERO,
        }
    }

    #[test]
    fn processes_are_matched_by_name_path_or_command_line() {
        use ParameterMatch::{Exact, Initial, Partial};
        let nginx: (&[u8], &[u8]) = (b"nginx", b"/usr/sbin/nginx\0-g\0daemon off;\0");
        let long: (&[u8], &[u8]) = (b"averyveryverylo", b"averyveryverylongname\0");
        let thread: (&[u8], &[u8]) = (b"kworker/0:1", b"");
        let cases = [
            ("nginx", None, false, nginx, true),
            ("ngin", None, false, nginx, false),
            ("nginx", None, true, nginx, false),
            ("/usr/sbin/nginx", None, false, nginx, true),
            ("/usr/sbin/nginx", None, true, nginx, true),
            ("/usr/sbin/nginx", Some(Exact), false, nginx, false),
            ("/usr/sbin/nginx", Some(Partial), false, nginx, true),
            ("/usr/sbin/nginx -g", None, false, nginx, false),
            ("/usr/sbin/nginx -g", Some(Partial), false, nginx, true),
            ("/usr/sbin/nginx -g dae", Some(Partial), false, nginx, false),
            ("/usr/sbin/nginx -g dae", Some(Initial), false, nginx, true),
            ("/usr/sbin/nginx -", Some(Initial), false, nginx, true),
            ("/usr/sbin/nginx -g x y", Some(Initial), false, nginx, false),
            ("averyveryverylongname", None, false, long, true),
            ("averyveryverylongname", None, true, long, true),
            ("averyveryverylongname", Some(Exact), true, long, true),
            ("kworker", None, false, thread, false),
            ("kworker", None, true, thread, false),
        ];
        for (line, how, full, (name, command_line), wanted) in cases {
            let settings = process(line, how, full);
            assert_eq!(matches_process(&settings, name, command_line), wanted, "{line} {how:?} {full}");
        }
    }

    fn at(seconds: u64) -> Instant {
        Instant::ZERO + Duration::from_secs(seconds)
    }

    #[test]
    fn a_quorum_change_takes_effect_after_its_delay_unless_reverted() {
        let settings = TrackProcess {
            quorum: 2,
            terminate_delay: Duration::from_secs(3),
            fork_delay: Duration::from_secs(5),
            ..process("p", None, false)
        };
        let mut quorum = Quorum::new(Arc::new(settings));
        assert!(quorum.count(at(0), 2) && quorum.is_met(), "the first count counts at once");
        assert!(!quorum.count(at(1), 1) && quorum.is_met());
        assert_eq!(quorum.deadline(), Some(at(4)));
        assert!(!quorum.count(at(2), 0), "still the same loss");
        assert_eq!(quorum.deadline(), Some(at(4)));
        assert!(!quorum.count(at(3), 2));
        assert_eq!(quorum.deadline(), None, "back in time");
        quorum.count(at(10), 1);
        assert!(!quorum.handle_timeout(at(12)));
        assert!(quorum.handle_timeout(at(13)) && !quorum.is_met());
        quorum.count(at(14), 2);
        assert_eq!(quorum.deadline(), Some(at(19)));
        assert!(quorum.handle_timeout(at(19)) && quorum.is_met());
    }

    #[test]
    fn a_quorum_has_a_lower_and_an_upper_end() {
        let cases = [(1, None, 0, false), (1, None, 9, true), (1, Some(1), 2, false), (0, Some(0), 0, true)];
        for (quorum, quorum_max, count, met) in cases {
            let settings = TrackProcess { quorum, quorum_max, ..process("p", None, false) };
            assert_eq!(settings.is_met_by(count), met, "{quorum} {quorum_max:?} {count}");
        }
    }
}

//! The probes that the checker process runs, and the socket on which it sends their results directly to the VRRP process.
//!
//! The supervisor holds both ends of the socket pair, so it outlives a crash of either process.

use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixDatagram;
use std::sync::Arc;

use rustc_hash::FxHashSet;
use serde::{Deserialize, Serialize};
use vrrpd_model::config::{ClientProbe, Model, Probe, VrrpScript};
use vrrpd_model::units::{Instant, stable_hash};
use vrrpd_proto::track::{ClientFailure, ClientRun, Flow, ProbeKey, RunEnd, RunResult};
use vrrpd_sys::checker::{ProbeFailure, TestAddresses};
use vrrpd_sys::kernel;

use super::subscriber::Subscriber;

/// Maximum number of results in one datagram, which the VRRP process handles without sending an advert in between.
pub(crate) const MAX_RESULTS_PER_MESSAGE: usize = 32;
/// Maximum number of client probes in one request, which the VRRP process prepares without sending an advert in between.
pub(crate) const MAX_RUNS_PER_REQUEST: usize = 16;
/// Upper limit of the bytes that one result takes in a datagram, with both forms of its text.
const BYTES_PER_RESULT: usize = 2 * ProbeFailure::MAX_LEN + 64 + Flow::MAX_PER_RUN * BYTES_PER_FLOW;
/// The bytes of a flow, and of the path of a failed line.
const BYTES_PER_FLOW: usize = 88;

/// The result of one run of the probes with this key.
pub(crate) type ProbeResult = (ProbeKey, ProbeReport);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum ProbeReport {
    Check(RunResult),
    Client(ClientRun),
}

/// A datagram from the VRRP process to the checker process.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum ProbeRequest {
    /// Requests the latest result of every check. It is the first variant, so that it is the single zero byte that a
    /// [`Subscriber`] sends.
    Resend,
    /// Requests one run of each of these client probes.
    RunClientProbes { requested_at: Instant, runs: Vec<ClientRunRequest> },
}

impl ProbeRequest {
    /// Upper limit of the length of a datagram. A number takes at most 10 bytes, and the own addresses 40.
    pub(crate) const MAX_LEN: usize = (2 * 10 + 40) * MAX_RUNS_PER_REQUEST + 2 * 10;
}

/// One run of a client probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ClientRunRequest {
    pub(crate) key: ProbeKey,
    /// One bit for each of the first 64 lines, which keeps the size of a request fixed. Later lines always run.
    skipped_lines: u64,
    /// Set for an own test.
    pub(crate) own: Option<TestAddresses>,
}

impl ClientRunRequest {
    /// Requests a run without the lines at the positions `skipped`.
    pub(crate) fn new(key: ProbeKey, skipped: impl Iterator<Item = usize>) -> Self {
        Self { key, skipped_lines: skipped.fold(0, |bits, line| bits | Self::bit(line)), own: None }
    }

    /// Turns the request into one for the own test at these addresses.
    pub(crate) fn for_own_test(self, own: TestAddresses) -> Self {
        Self { key: self.key.of_own_test(), own: Some(own), ..self }
    }

    /// Returns those of the client probe's `lines` that must run.
    pub(crate) fn select(self, lines: &[Probe]) -> Vec<Probe> {
        let mut selected = Vec::new();
        for (position, line) in lines.iter().enumerate() {
            if self.skipped_lines & Self::bit(position) == 0 {
                selected.push(line.clone());
            }
        }
        selected
    }

    fn bit(position: usize) -> u64 {
        if position < u64::BITS as usize { 1 << position } else { 0 }
    }
}

/// All probes that the checker process runs.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct ProbeList {
    checks: Vec<VrrpScript>,
    client_probes: Vec<ClientProbe>,
}

impl ProbeList {
    pub(crate) fn of(model: &Model) -> Self {
        Self { checks: tracked_checks(model), client_probes: model.client_probes.clone() }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.checks.is_empty() && self.client_probes.is_empty()
    }

    /// Returns the checks that the checker process schedules itself.
    pub(crate) fn checks(&self) -> &[VrrpScript] {
        &self.checks
    }

    /// Returns the probes that run when the VRRP process requests it.
    pub(crate) fn client_probes(&self) -> &[ClientProbe] {
        &self.client_probes
    }

    /// Iterates over the individual `probe` and `client_probe` lines.
    pub(crate) fn probes(&self) -> impl Iterator<Item = &Probe> + Clone {
        let of_clients = self.client_probes.iter().flat_map(|client_probe| &client_probe.probes);
        self.checks.iter().flat_map(VrrpScript::probes).chain(of_clients)
    }
}

/// Returns the checks with probes that an instance tracks. Of several blocks with one name, the first is used.
fn tracked_checks(model: &Model) -> Vec<VrrpScript> {
    if model.scripts.iter().all(|script| script.probes().is_empty()) {
        return Vec::new();
    }
    let tracks = model.instances.iter().flat_map(|instance| &instance.track_scripts);
    let mut names: FxHashSet<&str> = tracks.map(|track| track.name.as_str()).collect();
    let tracked = model.scripts.iter().filter(|script| names.remove(script.name.as_str()));
    tracked.filter(|script| !script.probes().is_empty()).cloned().collect()
}

/// A check or a client probe.
pub(crate) trait Keyed {
    /// Returns the settings whose change invalidates the results so far.
    fn keyed_settings(&self) -> impl Serialize;
}

impl Keyed for VrrpScript {
    fn keyed_settings(&self) -> impl Serialize {
        self
    }
}

impl<T: Keyed> Keyed for Arc<T> {
    fn keyed_settings(&self) -> impl Serialize {
        T::keyed_settings(self)
    }
}

impl Keyed for ClientProbe {
    fn keyed_settings(&self) -> impl Serialize {
        // `failover` changes only what is done with the results.
        let Self { instance, probes, timing, failover: _ } = self;
        (instance, probes, timing)
    }
}

/// Hashes the settings of a check or a client probe. The result is the same in another version unless that has other
/// settings.
pub(crate) fn key_of(probe: &impl Keyed) -> ProbeKey {
    ProbeKey(stable_hash(postcard::to_stdvec(&probe.keyed_settings()).unwrap_or_default()))
}

/// The VRRP process's end of the socket.
pub(crate) struct ResultListener(Subscriber<ProbeResult>);

impl ResultListener {
    /// Wraps `socket` and requests the results that a previous VRRP process has consumed. Must be called within the
    /// tokio runtime.
    pub(crate) fn new(socket: OwnedFd) -> io::Result<Self> {
        let socket = UnixDatagram::from(socket);
        socket.set_nonblocking(true)?;
        let capacity = MAX_RESULTS_PER_MESSAGE * BYTES_PER_RESULT;
        Subscriber::new(socket, capacity, "probe results from the checker process").map(Self)
    }

    /// Requests runs of client probes.
    pub(crate) fn request_runs(&self, requested_at: Instant, runs: Vec<ClientRunRequest>) {
        let request = ProbeRequest::RunClientProbes { requested_at, runs };
        self.0.send(&postcard::to_stdvec(&request).unwrap_or_default());
    }

    /// Waits for the next batch of results. Cancel-safe.
    pub(crate) async fn next(&mut self) -> Vec<ProbeResult> {
        let results = self.0.next().await.into_iter().take(MAX_RESULTS_PER_MESSAGE);
        results.map(|(key, result)| (key, sanitized(result))).collect()
    }
}

/// Rebuilds a result that an unprivileged process has sent: it is not from the future, and its text is bounded and escaped.
fn sanitized(report: ProbeReport) -> ProbeReport {
    let now = kernel::now();
    match report {
        ProbeReport::Check(result) => {
            let cause = || result.output.clone().unwrap_or_default().visible_within(ProbeFailure::MAX_LEN);
            let at = result.at.min(now);
            if matches!(result.end, RunEnd::ProbeRefused | RunEnd::ProbeTimedOut) {
                ProbeReport::Check(RunResult { at, end: result.end, output: Some(cause()) })
            } else {
                ProbeReport::Check(RunResult::of_probes(at, (!result.is_success()).then(cause)))
            }
        }
        ProbeReport::Client(ClientRun { began, failure, mut flows }) => {
            flows.truncate(Flow::MAX_PER_RUN);
            let failure = failure.map(|mut failure| {
                failure.paths.truncate(Flow::MAX_PER_RUN);
                ClientFailure { text: failure.text.visible_within(ProbeFailure::MAX_LEN), ..failure }
            });
            ProbeReport::Client(ClientRun { began: began.min(now), failure, flows })
        }
    }
}

#[cfg(test)]
mod tests {
    use vrrpd_config::{Request, read};
    use vrrpd_model::config::ClientProbeTiming;

    use super::*;

    fn checks(blocks: &str) -> Vec<VrrpScript> {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("k.conf");
        let instance = "vrrp_instance web {\ninterface eth0\nvirtual_router_id 1\n\
                        virtual_ipaddress {\n192.0.2.1\n}\ntrack_script {\nport\n}\n}\n";
        std::fs::write(&file, format!("{blocks}{instance}")).unwrap();
        tracked_checks(&read(&Request::offline(&file)).for_start().unwrap())
    }

    #[test]
    fn only_tracked_checks_with_probes_are_run() {
        let unused = "vrrp_script unused {\nprobe tcp 127.0.0.1:81\n}\n";
        assert_eq!(checks(&format!("{unused}vrrp_script port {{\nscript /bin/true\n}}\n")), []);
        let found = checks(&format!("{unused}vrrp_script port {{\nprobe tcp 127.0.0.1:80\n}}\n"));
        assert_eq!(found.iter().map(|check| &*check.name).collect::<Vec<_>>(), ["port"]);
    }

    #[tokio::test]
    async fn a_forged_result_is_bounded_and_escaped() {
        let (sender, receiver) = UnixDatagram::pair().unwrap();
        let forged = RunResult::of_probes(Instant::MAX, Some("\n".repeat(1_000).into()));
        sender.send(&postcard::to_stdvec(&vec![(ProbeKey(1), ProbeReport::Check(forged))]).unwrap()).unwrap();
        let (_, report) = ResultListener::new(receiver.into()).unwrap().next().await.remove(0);
        let ProbeReport::Check(result) = report else { panic!("{report:?}") };
        let cause = result.output.unwrap();
        assert!(result.at <= kernel::now() && cause.len() < 500 && !cause.contains('\n'), "{cause}");
    }

    #[test]
    fn failover_does_not_change_the_key_of_a_client_probe() {
        let probes = checks("vrrp_script port {\nprobe tcp 192.0.2.1:80\n}\n")[0].probes().to_vec();
        let plain =
            ClientProbe { instance: "web".to_owned(), probes, timing: Default::default(), failover: false };
        assert_eq!(key_of(&plain), key_of(&ClientProbe { failover: true, ..plain.clone() }));

        let timing = ClientProbeTiming::new(None, None, Some(1));
        assert_ne!(key_of(&plain), key_of(&ClientProbe { timing, ..plain.clone() }));
        assert_ne!(key_of(&plain), key_of(&ClientProbe { probes: Vec::new(), ..plain.clone() }));
    }

    #[test]
    fn every_setting_changes_the_key() {
        let key = |lines: &str| key_of(&checks(&format!("vrrp_script port {{\nprobe {lines}\n}}\n"))[0]);
        let plain = "http://127.0.0.1/";
        assert_eq!(key(plain), key(plain));
        for suffix in ["health", " status 503", "\nfall 2", "\ninterval 2"] {
            assert_ne!(key(plain), key(&format!("{plain}{suffix}")), "{suffix}");
        }
    }
}

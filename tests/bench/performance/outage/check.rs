//! The master's health check: a script that connects to the service, and also sends its result to the benchmark.
//!
//! The phase between the check timer and the advert timer changes an outage by up to a second, and depends on how a
//! daemon starts. So a tracked file, the gate, keeps the master in FAULT until the time that gives the wanted phase.

use std::net::{Ipv4Addr, UdpSocket};
use std::path::PathBuf;
use std::time::Duration;
use std::{fs, io};

use vrrpd_test_support::lan::now;

use super::service::PORT;
use crate::pair::Node;
use crate::pair::lab::Lab;

pub(super) const INTERVAL: Duration = Duration::from_secs(1);
/// The lines with which an instance tracks the [`definitions`].
pub(super) const TRACKING: &str = "track_script {\nservice\n}\ntrack_file {\ngate\n}";
const RESULT_PORT: u16 = 9000;
const TIMEOUT: Duration = Duration::from_secs(20);

pub(super) struct Check {
    results: UdpSocket,
    gate: PathBuf,
}

impl Check {
    /// Writes the script and closes the gate.
    pub(super) fn install(lab: &Lab) -> io::Result<Self> {
        let server = lab.server(Node::Master).address();
        let script = format!(
            "true 2> /dev/null < /dev/tcp/{server}/{PORT}
             status=$?
             printf '%s %s' $status ${{EPOCHREALTIME/[.,]}} > /dev/udp/127.0.0.1/{RESULT_PORT}
             exit $status"
        );
        fs::write(lab.directory().join("check"), script)?;
        let gate = lab.directory().join("gate");
        fs::write(&gate, "1")?;

        let results =
            lab.host(Node::Master).inside(|| UdpSocket::bind((Ipv4Addr::LOCALHOST, RESULT_PORT)))?;
        results.set_read_timeout(Some(TIMEOUT))?;
        Ok(Self { results, gate })
    }

    pub(super) fn open_gate(&self) -> io::Result<()> {
        fs::write(&self.gate, "0")
    }

    /// Waits for the next run of the script, which must pass, and returns the time at which it ended.
    pub(super) fn next_success(&self) -> io::Result<Duration> {
        self.next_run("0")
    }

    /// Waits for the next run of the script, which must fail, and returns the time at which it ended.
    pub(super) fn next_failure(&self) -> io::Result<Duration> {
        self.next_run("1")
    }

    fn next_run(&self, expected: &str) -> io::Result<Duration> {
        let since = now();
        loop {
            let result = self.receive()?;
            let (status, microseconds) = result.split_once(' ').unwrap_or_default();
            let ended = Duration::from_micros(microseconds.parse().map_err(io::Error::other)?);
            if ended < since {
                continue;
            }
            if status != expected {
                return Err(io::Error::other(format!(
                    "the health check exited with {status}, not {expected}"
                )));
            }
            return Ok(ended);
        }
    }

    fn receive(&self) -> io::Result<String> {
        let mut bytes = [0; 32];
        match self.results.recv(&mut bytes) {
            Ok(length) => Ok(String::from_utf8_lossy(&bytes[..length]).into_owned()),
            Err(error) => Err(io::Error::other(format!("the health check did not run: {error}"))),
        }
    }
}

/// Returns the configuration blocks of the script and the gate.
pub(super) fn definitions(lab: &Lab, weight: i16) -> String {
    let directory = lab.directory().display();
    let interval = INTERVAL.as_secs();
    format!(
        "vrrp_script service {{
             script \"/usr/bin/bash {directory}/check\"
             interval {interval}
             weight {weight}
         }}
         track_file gate {{
             file {directory}/gate
             weight 0
         }}\n"
    )
}

//! Generates the configuration of a node, with a health check that sends a request to its HAProxy.

use std::path::Path;
use std::time::Duration;
use std::{fs, io};

use super::scenario::{Handover, Scenario, Setup, Variant};
use crate::connections::cluster::Deployment;
use crate::connections::haproxy::{EMPTY_PATH, PORT};
use crate::pair::configuration::{block, global_defs, instances};
use crate::pair::lab::Lab;
use crate::pair::{Node, Program};

const SCRIPT: &str = "check";
/// The argument of `drain_connections`. Every trial ends sooner.
const DRAIN_SECONDS: u32 = 60;
const CHECK_WEIGHT: i16 = -50;

pub(super) struct Timing {
    advert_interval: Duration,
    check_interval: Duration,
    /// The least common multiple of both intervals.
    period: Duration,
    priorities: [u8; 2],
}

impl Timing {
    const DEFAULT: Self = Self {
        advert_interval: Duration::from_secs(1),
        check_interval: Duration::from_secs(2),
        period: Duration::from_secs(2),
        priorities: [150, 100],
    };
    const FAST: Self = Self {
        advert_interval: Duration::from_millis(100),
        check_interval: Duration::from_millis(150),
        period: Duration::from_millis(300),
        priorities: [254, 253],
    };

    pub(super) fn of(setup: Setup) -> Self {
        match setup {
            Setup::Keepalived => Self::DEFAULT,
            Setup::FastKeepalived | Setup::Vrrpd => Self::FAST,
        }
    }

    pub(super) fn period(&self) -> Duration {
        self.period
    }
}

impl Deployment for Scenario {
    fn program(&self) -> Program {
        match self.setup() {
            Setup::Keepalived | Setup::FastKeepalived => Program::Keepalived,
            Setup::Vrrpd => Program::Vrrpd,
        }
    }

    fn configuration(&self, lab: &Lab, node: Node, directory: &Path) -> String {
        let blocks = [
            global_defs(&global_settings(*self)),
            health_check(*self, directory),
            instances(lab, node, &instance_settings(*self, node)),
        ];
        blocks.concat()
    }
}

/// Writes keepalived's check into a node's `directory`.
///
/// `curl` would need ten times the CPU time of bash, which would delay keepalived and the other labs.
pub(super) fn install_script(directory: &Path) -> io::Result<()> {
    let script = format!(
        r#"exec 3<> /dev/tcp/127.0.0.1/{PORT} || exit 1
           printf 'GET {EMPTY_PATH} HTTP/1.0\r\n\r\n' >&3
           read -r _ status _ <&3
           [ "$status" = 200 ]"#
    );
    fs::write(directory.join(SCRIPT), script)
}

fn global_settings(scenario: Scenario) -> Vec<String> {
    let mut lines = Vec::new();
    if scenario.program() == Program::Vrrpd {
        lines.push(format!("drain_connections {DRAIN_SECONDS}"));
    }
    if scenario.handover() == Handover::Fast {
        lines.push("fast_handover".to_owned());
    }
    lines
}

fn health_check(scenario: Scenario, directory: &Path) -> String {
    let request = match scenario.program() {
        Program::Keepalived => format!("script \"/usr/bin/bash {}\"", directory.join(SCRIPT).display()),
        Program::Vrrpd => format!("probe http://127.0.0.1:{PORT}{EMPTY_PATH}"),
    };
    let interval = Timing::of(scenario.setup()).check_interval.as_secs_f64();
    let mut lines = vec![request, format!("interval {interval}"), "fall 2".to_owned()];
    if scenario.variant() == Variant::WeightedCheck {
        lines.push(format!("weight {CHECK_WEIGHT}"));
    }
    block("vrrp_script haproxy", &lines.join("\n"))
}

fn instance_settings(scenario: Scenario, node: Node) -> Vec<String> {
    let timing = Timing::of(scenario.setup());
    let mut lines = vec![
        format!("priority {}", timing.priorities[node as usize]),
        format!("advert_int {}", timing.advert_interval.as_secs_f64()),
        block("track_script", "haproxy"),
    ];
    if scenario.variant() == Variant::Nopreempt {
        lines.push("nopreempt".to_owned());
    }
    lines
}

//! The configuration and the network of a cluster whose clients are observed.

use std::net::IpAddr;
use std::time::Duration;

use vrrpd_simulate::lan::{Lan, Observer, Random, ScriptBehavior, ScriptEffect};

use super::super::conf::{ms, pick};
use super::super::models::address;

/// The name of the check, which also identifies the service.
pub(crate) const CHECK: &str = "service";
pub(crate) const PENALTY_FILE: &str = "/run/penalty";

/// What the notify scripts of every node do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scripts {
    None,
    /// Every script takes this long, and has no effect.
    SendMessage(Duration),
    /// `notify_master` restarts the service, which takes this long.
    RestartService(Duration),
    /// `notify_master` acquires an exclusive resource. The other scripts release it. Either takes about this long.
    PassResource(Duration),
}

#[derive(Clone, Debug)]
pub(crate) struct Site {
    pub(crate) priorities: Vec<u8>,
    /// Whether there are two instances in a sync group, which then has the scripts and the check.
    pub(crate) is_grouped: bool,
    pub(crate) interval: Duration,
    /// Further lines for every instance.
    pub(crate) lines: Vec<&'static str>,
    pub(crate) weight: i32,
    /// How many runs of the check must pass after a failure.
    pub(crate) rise: u32,
    pub(crate) scripts: Scripts,
    /// Packets lost per thousand.
    pub(crate) loss: u64,
}

impl Site {
    /// Returns two nodes with the default timers, one instance, and a check that causes FAULT.
    pub(crate) fn pair() -> Self {
        Self {
            priorities: vec![150, 100],
            is_grouped: false,
            interval: ms(1_000),
            lines: Vec::new(),
            weight: 0,
            rise: 1,
            scripts: Scripts::None,
            loss: 0,
        }
    }

    pub(crate) fn generate(random: &mut Random) -> Self {
        let (priorities, weight) =
            pick(random, &[([150, 100, 50], -120), ([101, 100, 99], 3), ([254, 253, 252], -10)]);
        let lines = [
            pick(random, &["", "", "nopreempt", "preempt_delay 3"]),
            pick(random, &["", "", "use_vmac"]),
            pick(random, &["", "", "", "higher_prio_send_advert"]),
        ];
        let mut site = Self {
            priorities: priorities[..pick(random, &[2, 3])].to_vec(),
            is_grouped: random.chance(500),
            interval: pick(random, &[ms(1_000), ms(1_000), ms(200)]),
            lines: lines.into_iter().filter(|line| !line.is_empty()).collect(),
            weight: pick(random, &[0, weight, weight]),
            rise: 1,
            scripts: Scripts::None,
            loss: pick(random, &[0, 0, 50, 300]),
        };

        match random.below(4) {
            0 => site.scripts = Scripts::SendMessage(ms(1) + random.up_to(ms(3_000))),
            1 => site.scripts = Scripts::PassResource(ms(1) + random.up_to(ms(300))),
            2 => {
                // Even without the keyword, a restart makes the VIP bounce if it causes FAULT or outlasts an election.
                site.weight = weight;
                site.interval = ms(1_000);
                site.scripts = Scripts::RestartService(ms(100) + random.up_to(ms(1_400)));
            }
            _ => {}
        }
        site
    }

    pub(crate) fn vips(&self) -> Vec<IpAddr> {
        self.vrids().iter().map(|vrid| address(*vrid)).collect()
    }

    fn vrids(&self) -> &'static [u8] {
        if self.is_grouped { &[51, 52] } else { &[51] }
    }

    pub(crate) fn configuration(&self, node: usize, has_keyword: bool) -> String {
        let keyword = if has_keyword { "fast_handover" } else { "" };
        let mut text = format!(
            "global_defs {{\n {keyword}\n}}\n\
             vrrp_script {CHECK} {{\n script /bin/true\n interval 1\n weight {}\n rise {}\n}}\n\
             track_file penalty {{\n file {PENALTY_FILE}\n weight -1\n}}\n",
            self.weight, self.rise
        );
        let shared =
            format!("track_script {{\n {CHECK}\n}}\ntrack_file {{\n penalty\n}}\n{}", self.notify_lines());
        if self.is_grouped {
            text += &self.instance(node, 51, "");
            text += &self.instance(node, 52, "");
            text += &format!("vrrp_sync_group G {{\n group {{\n VI51\n VI52\n }}\n{shared}\n}}\n");
        } else {
            text += &self.instance(node, 51, &shared);
        }
        text
    }

    fn instance(&self, node: usize, vrid: u8, more: &str) -> String {
        format!(
            "vrrp_instance VI{vrid} {{\n interface eth0\n virtual_router_id {vrid}\n priority {}\n version 3\n \
             advert_int {}\n virtual_ipaddress {{\n {}/24\n }}\n{}\n{more}\n}}\n",
            self.priorities[node],
            self.interval.as_secs_f64(),
            address(vrid),
            self.lines.join("\n"),
        )
    }

    fn notify_lines(&self) -> &'static str {
        match self.scripts {
            Scripts::None => "",
            Scripts::RestartService(_) => "notify_master /enter",
            Scripts::SendMessage(_) | Scripts::PassResource(_) => {
                "notify_master /enter\n notify_backup /leave\n notify_fault /leave\n notify_stop /leave"
            }
        }
    }

    pub(crate) fn define_scripts(&self, lan: &mut Lan<impl Observer>) {
        let mut define =
            |program, duration, effect| lan.define_script(program, ScriptBehavior { duration, effect });
        match self.scripts {
            Scripts::None => {}
            Scripts::SendMessage(duration) => {
                define("/enter", duration, ScriptEffect::None);
                define("/leave", duration, ScriptEffect::None);
            }
            Scripts::RestartService(duration) => {
                define("/enter", duration, ScriptEffect::RestartService(CHECK.to_owned()));
            }
            Scripts::PassResource(duration) => {
                // In a preemption, the scripts of both nodes start together.
                define("/enter", duration + ms(2), ScriptEffect::AcquireResource);
                define("/leave", duration, ScriptEffect::ReleaseResource);
            }
        }
    }
}

//! Random configurations with virtual servers, and small random changes to them.

use std::fmt::Write as _;

use vrrpd_simulate::lan::Random;

/// A random set of virtual servers.
#[derive(Clone, Debug)]
pub(crate) struct RandomConfig {
    pub(crate) servers: Vec<Server>,
    /// Number of virtual servers created so far, which gives each a unique id.
    count: usize,
}

#[derive(Clone, Debug)]
pub(crate) struct Server {
    pub(crate) id: usize,
    /// Whether the virtual server uses a `virtual_server_group` with several addresses.
    pub(crate) is_group: bool,
    pub(crate) quorum: u64,
    pub(crate) hysteresis: u64,
    pub(crate) alpha: bool,
    pub(crate) inhibit: bool,
    /// Whether `sorry_server_inhibit` is set, or `None` without a sorry server.
    pub(crate) sorry: Option<bool>,
    pub(crate) retry: u32,
    delay_loop: u32,
    pub(crate) reals: Vec<Real>,
}

#[derive(Clone, Debug)]
pub(crate) struct Real {
    pub(crate) id: usize,
    pub(crate) weight: u32,
    pub(crate) checks: Vec<Check>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Kind {
    Tcp,
    Smtp,
    Http,
    Misc,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Check {
    pub(crate) kind: Kind,
    /// The label that identifies this health check in tests, as built by [`crate::balance::harness::label`].
    pub(crate) label: String,
}

fn number(random: &mut Random, from: u32, to: u32) -> u32 {
    from + u32::try_from(random.below((to - from + 1) as usize)).unwrap()
}

impl RandomConfig {
    pub(crate) fn any(random: &mut Random) -> Self {
        let count = 1 + random.below(3);
        Self { servers: (1..=count).map(|id| Server::any(random, id)).collect(), count }
    }

    /// Applies one to three random changes to the virtual servers.
    pub(crate) fn mutate(&mut self, random: &mut Random) {
        for _ in 0..=random.below(3) {
            let count = self.servers.len();
            match random.below(10) {
                0 if count > 1 => drop(self.servers.remove(random.below(count))),
                1 if count < 5 => {
                    self.count += 1;
                    self.servers.insert(random.below(count + 1), Server::any(random, self.count));
                }
                _ if count > 0 => self.servers[random.below(count)].mutate(random),
                _ => {}
            }
        }
    }

    pub(crate) fn text(&self) -> String {
        self.servers.iter().map(Server::text).collect()
    }
}

impl Server {
    fn any(random: &mut Random, id: usize) -> Self {
        let mut server = Self {
            id,
            is_group: random.chance(300),
            quorum: 1,
            hysteresis: 0,
            alpha: random.chance(300),
            inhibit: random.chance(300),
            sorry: random.chance(500).then(|| random.chance(500)),
            retry: number(random, 1, 3),
            delay_loop: number(random, 2, 20),
            reals: (1..=1 + random.below(4)).map(|real| Real::any(random, id, real)).collect(),
        };
        server.choose_quorum(random);
        server
    }

    /// Chooses a quorum and a hysteresis that the configuration reader accepts unchanged.
    fn choose_quorum(&mut self, random: &mut Random) {
        let all = self.reals.iter().map(|real| real.weight).sum();
        let quorum = number(random, 1, all);
        self.quorum = quorum.into();
        self.hysteresis = number(random, 0, quorum - 1).into();
    }

    fn mutate(&mut self, random: &mut Random) {
        let count = self.reals.len();
        let real = random.below(count);
        match random.below(9) {
            0 if count > 1 => drop(self.reals.remove(real)),
            1 | 2 if count < 6 => {
                let id = self.reals.iter().map(|real| real.id).max().unwrap_or(0) + 1;
                self.reals.insert(real, Real::any(random, self.id, id));
            }
            3 => self.reals[real].weight = number(random, 1, 5),
            4 => {
                let id = self.reals[real].id;
                self.reals[real].checks = Real::any(random, self.id, id).checks;
            }
            5 => self.inhibit = !self.inhibit,
            6 => self.sorry = random.chance(500).then(|| random.chance(500)),
            7 => self.delay_loop = number(random, 2, 20),
            _ => {
                self.retry = number(random, 1, 3);
                self.alpha = !self.alpha;
            }
        }
        self.choose_quorum(random);
    }

    /// Returns the names of the virtual server's IPVS services.
    pub(crate) fn services(&self) -> Vec<String> {
        let id = self.id;
        let single = format!("10.0.{id}.1:tcp:80");
        let more = [format!("10.0.{id}.2:tcp:80"), format!("10.0.{id}.3:tcp:80"), format!("mark {id}")];
        let more = more.into_iter().filter(|_| self.is_group);
        std::iter::once(single).chain(more).collect()
    }

    /// Returns the name of the virtual server as written to the notify FIFO.
    pub(crate) fn name(&self) -> String {
        if self.is_group { format!("[G{}]:0", self.id) } else { format!("[10.0.{}.1]:tcp:80", self.id) }
    }

    fn text(&self) -> String {
        let Self { id, quorum, hysteresis, retry, delay_loop, .. } = self;
        let mut text = String::new();
        if self.is_group {
            let lines = format!("10.0.{id}.1-3 80\n fwmark {id}");
            writeln!(text, "virtual_server_group G{id} {{\n {lines}\n}}\nvirtual_server group G{id} {{")
                .unwrap();
        } else {
            writeln!(text, "virtual_server 10.0.{id}.1 80 {{").unwrap();
        }
        writeln!(text, "protocol TCP\nlb_algo rr\nlb_kind NAT\nquorum {quorum}\nhysteresis {hysteresis}")
            .unwrap();
        writeln!(text, "retry {retry}\ndelay_loop {delay_loop}\nsmtp_alert no").unwrap();
        if self.alpha {
            text += "alpha\n";
        }
        if self.inhibit {
            text += "inhibit_on_failure\n";
        }
        if let Some(inhibit) = self.sorry {
            text += "sorry_server 10.9.9.9 80\n";
            text += if inhibit { "sorry_server_inhibit\n" } else { "" };
        }
        for real in &self.reals {
            writeln!(text, "real_server 10.1.{id}.{} 80 {{\nweight {}", real.id, real.weight).unwrap();
            real.checks.iter().for_each(|check| text += &check.text());
            text += "}\n";
        }
        text + "}\n"
    }
}

impl Real {
    fn any(random: &mut Random, server: usize, id: usize) -> Self {
        let checks = (0..[0, 1, 1, 1, 2, 2][random.below(6)]).map(|index| {
            let port = 10 * number(random, 1, 2) + index;
            let address = format!("10.1.{server}.{id}:{port}");
            match random.below(5) {
                0 => Check { kind: Kind::Smtp, label: address },
                1 => Check { kind: Kind::Http, label: format!("{address}/p") },
                2 => Check { kind: Kind::Misc, label: format!("/bin/true {server} {id} {index}") },
                _ => Check { kind: Kind::Tcp, label: address },
            }
        });
        let checks = checks.collect();
        Self { id, weight: number(random, 1, 5), checks }
    }
}

impl Check {
    fn text(&self) -> String {
        let port = || self.label.rsplit(':').next().unwrap().trim_end_matches("/p").to_owned();
        match self.kind {
            Kind::Tcp => format!("TCP_CHECK {{\nconnect_port {}\n}}\n", port()),
            Kind::Smtp => format!("SMTP_CHECK {{\nconnect_port {}\n}}\n", port()),
            Kind::Http => format!("HTTP_GET {{\nconnect_port {}\nurl {{\npath /p\n}}\n}}\n", port()),
            Kind::Misc => format!("MISC_CHECK {{\nmisc_path \"{}\"\nmisc_dynamic\n}}\n", self.label),
        }
    }
}

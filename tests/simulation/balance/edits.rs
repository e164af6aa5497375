//! Random configurations with virtual servers, and random edits of the kind an operator makes.
//!
//! The scripts of a virtual server keep their argument when its port, family, protocol or group changes, like scripts
//! that add and delete an anycast address. Their net effect therefore depends on the order in which they finish.

use std::collections::HashSet;
use std::fmt::Write as _;

use vrrpd_simulate::lan::Random;

/// Number of real server hosts. Each is healthy while its TCP port on 127.0.0.1 is open.
pub(crate) const HOSTS: usize = 4;

pub(crate) fn health_address(host: usize) -> String {
    format!("127.0.0.1:{}", 7000 + host)
}

#[derive(Clone, Debug)]
pub(crate) struct Config {
    pub(crate) servers: Vec<Server>,
    /// The number `N` in the name `GN` of each `virtual_server_group`: the IPv4, the IPv6 and the fwmark group.
    group_names: [usize; 3],
    /// Number of VIPs in the IPv4 and the IPv6 `virtual_server_group`. All use port 80.
    group_size: usize,
    last_id: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Service {
    Address { vip: usize, port: u16 },
    Mark(usize),
    AddressGroup,
    MarkGroup,
}

#[derive(Clone, Debug)]
pub(crate) struct Server {
    id: usize,
    service: Service,
    is_ipv6: bool,
    protocol: &'static str,
    scheduler: &'static str,
    quorum: usize,
    /// The virtual server's keywords that take no value: `alpha`, `omega`, `inhibit_on_failure`.
    flags: Vec<&'static str>,
    /// Whether `sorry_server_inhibit` is set, or `None` without a sorry server.
    sorry: Option<bool>,
    pub(crate) reals: Vec<Real>,
}

#[derive(Clone, Debug)]
pub(crate) struct Real {
    id: usize,
    pub(crate) host: usize,
    weight: usize,
    /// The `connect_timeout` of the real server's health check, or `None` if it has no check.
    pub(crate) check: Option<usize>,
}

fn pick<T: Copy>(random: &mut Random, choices: &[T]) -> T {
    choices[random.below(choices.len())]
}

impl Config {
    pub(crate) fn random(random: &mut Random) -> Self {
        let mut config = Self { servers: Vec::new(), group_names: [1, 2, 3], group_size: 2, last_id: 3 };
        while config.servers.len() < 4 {
            config.add_server(random);
            if config.has_overlap() {
                config.servers.pop();
            }
        }
        config
    }

    /// Returns a copy of the configuration with one to four random edits.
    pub(crate) fn edited(&self, random: &mut Random) -> Self {
        loop {
            let mut next = self.clone();
            (0..=random.below(4)).for_each(|_| next.edit(random));
            if !next.has_overlap() && !next.changes_scripts_of(self) {
                return next;
            }
        }
    }

    fn has_overlap(&self) -> bool {
        let mut seen = HashSet::new();
        !self.servers.iter().flat_map(|server| self.services(server)).all(|service| seen.insert(service))
    }

    /// Whether a virtual or real server has different notify scripts than in the configuration `old`. As in keepalived,
    /// a reload that only changes a server's scripts does not run them.
    fn changes_scripts_of(&self, old: &Self) -> bool {
        let differs = |old: &Server, new: &Server| {
            let replaces = |new: &Real| old.reals.iter().any(|old| old.host == new.host && old.id != new.id);
            old.id != new.id || new.reals.iter().any(replaces)
        };
        self.servers.iter().any(|new| {
            old.servers.iter().any(|server| old.head(server) == self.head(new) && differs(server, new))
        })
    }

    fn new_id(&mut self) -> usize {
        self.last_id += 1;
        self.last_id
    }

    fn add_server(&mut self, random: &mut Random) {
        let server = Server {
            id: self.new_id(),
            service: Service::random(random),
            is_ipv6: random.chance(500),
            protocol: pick(random, &["tcp", "udp"]),
            scheduler: "rr",
            quorum: pick(random, &[1, 1, 2, 3]),
            flags: FLAGS.into_iter().filter(|_| random.chance(350)).collect(),
            sorry: random.chance(350).then(|| random.chance(500)),
            reals: Vec::new(),
        };
        self.servers.push(server);
        (0..=random.below(3)).for_each(|_| self.add_real(self.servers.len() - 1, random));
    }

    fn add_real(&mut self, server: usize, random: &mut Random) {
        let (id, host) = (self.new_id(), 1 + random.below(HOSTS));
        let reals = &mut self.servers[server].reals;
        if reals.iter().all(|real| real.host != host) {
            reals.push(Real {
                id,
                host,
                weight: 1 + random.below(3),
                check: random.chance(850).then_some(1),
            });
        }
    }

    fn edit(&mut self, random: &mut Random) {
        let count = self.servers.len();
        if count == 0 {
            return self.add_server(random);
        }
        let index = random.below(count);
        match random.below(16) {
            0 | 1 if count < 7 => self.add_server(random),
            0..3 => drop(self.servers.remove(index)),
            3 | 4 => self.servers.swap(index, random.below(count)),
            5 => self.group_names[random.below(3)] = self.new_id(),
            6 => self.group_size = 1 + random.below(3),
            7 => self.add_real(index, random),
            8 => {
                self.servers[index].is_ipv6 ^= true;
                // The real servers get different addresses, so they count as new servers.
                for real in 0..self.servers[index].reals.len() {
                    self.servers[index].reals[real].id = self.new_id();
                }
            }
            _ => self.servers[index].edit(random),
        }
    }

    /// Returns the name of each IPVS service of a virtual server, in the format of the [`crate::balance::kernel`] model.
    pub(crate) fn services(&self, server: &Server) -> Vec<String> {
        let address = |vip, port| format!("{}:{}:{port}", server.vip(vip), server.protocol);
        let mark = |mark| format!("mark {mark}{}", if server.is_ipv6 { " of IPv6" } else { "" });
        match server.service {
            Service::Address { vip, port } => vec![address(vip, port)],
            Service::AddressGroup => (1..=self.group_size).map(|vip| address(vip, 80)).collect(),
            Service::Mark(number) => vec![mark(number)],
            Service::MarkGroup => vec![mark(1)],
        }
    }

    /// Returns the configuration lines that identify a virtual server: its address, group or fwmark, and its
    /// protocol or family.
    fn head(&self, server: &Server) -> String {
        let protocol = format!("protocol {}", server.protocol.to_uppercase());
        let family = format!("ip_family {}", if server.is_ipv6 { "inet6" } else { "inet" });
        let [ipv4_group, ipv6_group, mark_group] = self.group_names;
        match server.service {
            Service::Address { vip, port } => format!("{} {port} {{\n{protocol}", server.vip(vip)),
            Service::AddressGroup if server.is_ipv6 => format!("group G{ipv6_group} {{\n{protocol}"),
            Service::AddressGroup => format!("group G{ipv4_group} {{\n{protocol}"),
            Service::Mark(mark) => format!("fwmark {mark} {{\n{family}"),
            Service::MarkGroup => format!("group G{mark_group} {{\n{family}"),
        }
    }

    /// Renders the configuration as text. Each notify script is `script`, with the arguments `up|down NAME`.
    pub(crate) fn text(&self, script: &str) -> String {
        let mut text = String::new();
        let addresses = |prefix: &str| -> Vec<String> {
            (1..=self.group_size).map(|vip| format!("{prefix}{vip} 80")).collect()
        };
        let groups = [addresses("10.0.0."), addresses("fd00::"), vec!["fwmark 1".to_owned()]];
        for (name, entries) in self.group_names.iter().zip(groups) {
            writeln!(text, "virtual_server_group G{name} {{\n{}\n}}", entries.join("\n")).unwrap();
        }
        for server in &self.servers {
            writeln!(text, "virtual_server {}\n{}}}", self.head(server), server.body(script)).unwrap();
        }
        text
    }
}

const FLAGS: [&str; 3] = ["alpha", "omega", "inhibit_on_failure"];

impl Service {
    fn random(random: &mut Random) -> Self {
        let address = Self::Address { vip: 1 + random.below(3), port: pick(random, &[80, 8080]) };
        let choices = [address, address, Self::Mark(1), Self::Mark(2), Self::AddressGroup, Self::MarkGroup];
        pick(random, &choices)
    }
}

impl Server {
    fn edit(&mut self, random: &mut Random) {
        let real = random.below(self.reals.len());
        match random.below(12) {
            0..3 => self.service = Service::random(random),
            3 => self.protocol = pick(random, &["tcp", "udp"]),
            4 => self.scheduler = pick(random, &["rr", "wlc"]),
            5 => self.quorum = 1 + random.below(4),
            6 | 7 => self.flags = FLAGS.into_iter().filter(|_| random.chance(500)).collect(),
            8 => self.sorry = random.chance(500).then(|| random.chance(500)),
            9 if self.reals.len() > 1 => drop(self.reals.remove(real)),
            9 | 10 => self.reals[real].weight = 1 + random.below(3),
            _ => self.reals[real].check = pick(random, &[None, Some(1), Some(2)]),
        }
    }

    fn vip(&self, number: usize) -> String {
        format!("{}{number}", if self.is_ipv6 { "fd00::" } else { "10.0.0." })
    }

    pub(crate) fn real_address(&self, host: usize) -> String {
        format!("{}{host}", if self.is_ipv6 { "fd01::" } else { "10.1.0." })
    }

    /// Returns the name that each real server passes to its notify scripts, and whether it starts as up.
    pub(crate) fn initial_states(&self) -> impl Iterator<Item = (String, bool)> {
        let alpha = self.flags.contains(&"alpha");
        self.reals.iter().map(move |real| (format!("real{}", real.id), !alpha || real.check.is_none()))
    }

    fn body(&self, script: &str) -> String {
        let Self { id, scheduler, quorum, .. } = self;
        let mut text = format!(
            "lb_algo {scheduler}\nlb_kind NAT\ndelay_loop 1\nquorum {quorum}\n{}\n\
             quorum_up \"{script} up virtual{id}\"\nquorum_down \"{script} down virtual{id}\"\n",
            self.flags.join("\n")
        );
        if let Some(inhibit) = self.sorry {
            let inhibit = if inhibit { "sorry_server_inhibit" } else { "" };
            writeln!(text, "sorry_server {} 80\n{inhibit}", self.real_address(9)).unwrap();
        }
        for Real { id, host, weight, check } in &self.reals {
            writeln!(text, "real_server {} 80 {{\nweight {weight}", self.real_address(*host)).unwrap();
            writeln!(text, "notify_up \"{script} up real{id}\"\nnotify_down \"{script} down real{id}\"")
                .unwrap();
            if let Some(timeout) = check {
                let target = health_address(*host).replace(':', "\nconnect_port ");
                writeln!(text, "TCP_CHECK {{\nconnect_ip {target}\nconnect_timeout {timeout}\n}}").unwrap();
            }
            text += "}\n";
        }
        text
    }
}

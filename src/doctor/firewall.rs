//! Names the firewall chains that may drop adverts, and the commands that make them accept adverts.
//!
//! Rules are not interpreted. A chain with policy drop is the likely cause; if there is none, every chain with rules is.
//! The other chains of a likely chain's hook are named too, because an advert must pass all of them.

use serde_json::json;
use vrrpd_model::config::FirewallTable;
use vrrpd_model::text::{quote, visible_within};
use vrrpd_model::units::{Family, IfName};

use super::observation::{Chain, Check, FIREWALLD_TABLE, Hook, LegacyChain, Observation, TableFamily};
use super::plan::{Destination, Endpoint};
use super::report::{Finding, MAX_LISTED};
use super::shell::Shell;

/// The tables that iptables-nft creates with chains of type `filter`.
const IPTABLES_TABLES: [&str; 4] = ["filter", "mangle", "raw", "security"];
/// The kernel's limit on the length of table and chain names.
const MAX_NAME: usize = 255;
/// The note for a command of nft or iptables.
pub(super) const SAVE_RULE: &str =
    "to keep the rule after a reboot, also add it to the rules that this host loads at boot";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Direction {
    In,
    Out,
}

/// The adverts that the firewall should accept, and what is known about the firewall.
pub(super) struct FirewallHint<'a> {
    pub(super) observation: &'a Observation,
    pub(super) endpoint: &'a Endpoint,
    /// The name of the interface on which the daemon receives adverts.
    pub(super) interface: Option<&'a IfName>,
    /// The daemon's own nftables table, which drops no adverts.
    pub(super) own_table: &'a str,
    pub(super) shell: Shell<'a>,
}

/// A chain that may drop adverts.
struct Suspect {
    /// Whether the chain rejects what no rule accepts.
    is_likely: bool,
    /// Whether the chain belongs to ufw or firewalld, which save their rules themselves.
    is_managed: bool,
    hook: Hook,
    note: String,
    commands: Vec<String>,
}

impl FirewallHint<'_> {
    /// Adds the notes and commands for the chains that adverts pass in `direction`.
    pub(super) fn add_to(&self, finding: &mut Finding, direction: Direction) {
        let (mut suspects, possible): (Vec<_>, Vec<_>) =
            self.suspects(direction).into_iter().partition(|suspect| suspect.is_likely);
        let likely_hooks: Vec<Hook> = suspects.iter().map(|suspect| suspect.hook).collect();
        let mut has_other_hooks = false;
        for suspect in possible {
            if likely_hooks.is_empty() || likely_hooks.contains(&suspect.hook) {
                suspects.push(suspect);
            } else {
                has_other_hooks = true;
            }
        }

        let limit_note = self.limit_note(suspects.len(), has_other_hooks);
        let must_save = suspects.iter().any(|suspect| !suspect.is_managed && !suspect.commands.is_empty());
        for Suspect { note, commands, .. } in suspects.into_iter().take(MAX_LISTED) {
            add_new(&mut finding.notes, [note]);
            add_new(&mut finding.commands, commands);
        }
        finding.notes.extend(limit_note);
        if must_save {
            finding.notes.push(SAVE_RULE.to_owned());
        }
    }

    /// Returns a note if the cause may lie outside the chains that are listed.
    fn limit_note(&self, suspect_count: usize, has_other_hooks: bool) -> Option<String> {
        if suspect_count > MAX_LISTED {
            return Some(format!("{} more chains are not listed", suspect_count - MAX_LISTED));
        }
        if let Some(skipped) =
            self.observation.skipped.iter().find(|skipped| skipped.check == Check::Firewall)
        {
            return Some(format!("the firewall's chains cannot be listed: {}", skipped.reason));
        }
        if suspect_count == 0 {
            return Some(
                "no firewall chain has rules; check tc and XDP programs and IPsec policies".to_owned(),
            );
        }
        if has_other_hooks {
            return Some("a rule in a chain of another hook may drop adverts too".to_owned());
        }
        None
    }

    /// Whether any chain may drop adverts in `direction`.
    pub(super) fn has_suspects(&self, direction: Direction) -> bool {
        !self.suspects(direction).is_empty()
    }

    /// Whether an output chain has policy drop and no rules, so that it blocks adverts to any destination.
    pub(super) fn blocks_all_output(&self) -> bool {
        let (firewall, family) = (&self.observation.firewall, self.endpoint.family);
        let chains = firewall.chains.iter().filter(|chain| filters_family(chain.family, family));
        let legacy = firewall.legacy_chains.iter().filter(|chain| chain.family == family);
        (chains.map(|chain| (chain.hook, chain.drops, chain.has_rules)))
            .chain(legacy.map(|chain| (chain.hook, chain.drops, chain.has_rules)))
            .any(|(hook, drops, has_rules)| hook == Hook::Output && drops && !has_rules)
    }

    fn suspects(&self, direction: Direction) -> Vec<Suspect> {
        let (firewall, family) = (&self.observation.firewall, self.endpoint.family);
        let is_passed =
            |hook| matches!(hook, Hook::Output | Hook::Postrouting) == (direction == Direction::Out);
        let chains = firewall.chains.iter().filter(|chain| {
            let is_own = [self.own_table, FirewallTable::NAME].contains(&&*chain.table) && !chain.drops;
            is_passed(chain.hook)
                && filters_family(chain.family, family)
                && (chain.drops || chain.has_rules)
                && !is_own
        });
        let legacy = firewall.legacy_chains.iter().filter(|chain| {
            is_passed(chain.hook) && chain.family == family && (chain.drops || chain.has_rules)
        });
        let suspects = chains.map(|chain| self.nftables_suspect(chain, direction));
        suspects.chain(legacy.map(|chain| self.legacy_suspect(*chain, direction))).collect()
    }

    fn nftables_suspect(&self, chain: &Chain, direction: Direction) -> Suspect {
        let (family, name) = (family_name(chain.family), visible_within(&chain.name, MAX_NAME));
        let what = format!("chain `{name}` of table `{family} {}`", visible_within(&chain.table, MAX_NAME));
        if chain.table == FIREWALLD_TABLE && direction == Direction::In {
            // firewalld rejects with a last rule, not with a policy.
            let note = "firewalld is active; repeat the command with --permanent to keep the rule".to_owned();
            let is_likely = chain.drops || chain.hook == Hook::Input;
            let note = if chain.drops { format!("{what} has policy drop; {note}") } else { note };
            let commands = self.firewalld_command().into_iter().collect();
            return Suspect { is_likely, is_managed: true, hook: chain.hook, note, commands };
        }
        let is_of_iptables = matches!(chain.family, TableFamily::Ip | TableFamily::Ip6)
            && IPTABLES_TABLES.contains(&&*chain.table)
            && chain.name == iptables_chain(chain.hook);
        let is_managed = is_of_iptables && self.is_of_ufw(&chain.table, chain.drops);
        let commands = if is_managed {
            self.ufw_commands(direction)
        } else if let Some(program) = self.iptables("-nft").filter(|_| is_of_iptables) {
            // nft can change a table of iptables-nft too, but the operator of such a host may not have it.
            self.iptables_command(&program, &chain.table, chain.hook).into_iter().collect()
        } else {
            self.nft_command(chain).into_iter().chain(self.neighbor_discovery_command(chain)).collect()
        };
        suspect(&what, chain.hook, chain.drops, is_managed, commands)
    }

    fn legacy_suspect(&self, chain: LegacyChain, direction: Direction) -> Suspect {
        let plain = iptables_program(chain.family);
        let is_managed = self.is_of_ufw("filter", chain.drops);
        let commands = if is_managed {
            self.ufw_commands(direction)
        } else {
            let program = self.iptables("-legacy").unwrap_or_else(|| plain.to_owned());
            self.iptables_command(&program, "filter", chain.hook).into_iter().collect()
        };
        let what = format!("chain `{}` of {plain}-legacy", iptables_chain(chain.hook));
        suspect(&what, chain.hook, chain.drops, is_managed, commands)
    }

    /// Whether ufw has set the policy of an iptables chain. Its chains also remain after `ufw disable`.
    fn is_of_ufw(&self, table: &str, drops: bool) -> bool {
        drops && table == "filter" && self.observation.firewall.ufw.contains(&self.endpoint.family)
    }

    /// Returns the name of iptables or ip6tables with the suffix of a backend, if that program is installed.
    fn iptables(&self, backend: &str) -> Option<String> {
        let program = format!("{}{backend}", iptables_program(self.endpoint.family));
        (self.shell.has_program)(&program).then_some(program)
    }

    fn iptables_command(&self, program: &str, table: &str, hook: Hook) -> Option<String> {
        let table: &[&str] = if table == "filter" { &[] } else { &["-t", table] };
        let rule = ["-I", iptables_chain(hook), "-p", self.endpoint.protocol(), "-j", "ACCEPT"];
        self.shell.command(&[&[program], table, &rule].concat())
    }

    fn nft_command(&self, chain: &Chain) -> Option<String> {
        let Chain { table, name, .. } = chain;
        let family = family_name(chain.family);
        if is_identifier(table) && is_identifier(name) {
            let rule = ["meta", "l4proto", self.endpoint.protocol(), "accept"];
            return self
                .shell
                .command(&[&["nft", "insert", "rule", family, table, name][..], &rule].concat());
        }
        // nft has no quoting for names, and would run a name with a semicolon as a second command.
        let test =
            json!({"op": "==", "left": {"meta": {"key": "l4proto"}}, "right": self.endpoint.protocol()});
        let expr = json!([{"match": test}, {"accept": null}]);
        let rule = json!({"family": family, "table": table, "chain": name, "expr": expr});
        self.shell.command(&["nft", "-j", &json!({"nftables": [{"insert": {"rule": rule}}]}).to_string()])
    }

    /// Returns the command that accepts neighbor discovery, which IPv6 unicast adverts need. Unlike ARP, it is subject
    /// to the chain's policy.
    fn neighbor_discovery_command(&self, chain: &Chain) -> Option<String> {
        let Chain { table, name, .. } = chain;
        let is_unicast = matches!(self.endpoint.destination, Destination::Peers(_));
        let is_needed = chain.drops && is_unicast && self.endpoint.family == Family::V6;
        if !is_needed || !is_identifier(table) || !is_identifier(name) {
            return None;
        }
        let rule = ["icmpv6", "type", "{ nd-neighbor-solicit, nd-neighbor-advert }", "accept"];
        self.shell.command(
            &[&["nft", "insert", "rule", family_name(chain.family), table, name][..], &rule].concat(),
        )
    }

    fn firewalld_command(&self) -> Option<String> {
        let command = format!("firewall-cmd --add-protocol={}", self.endpoint.protocol());
        let Some(interface) = self.interface else { return Some(command) };
        // An interface without a zone yields an empty name, which selects the default zone.
        let query = format!("firewall-cmd --get-zone-of-interface={}", quote(interface.as_str())?);
        Some(format!("{command} --zone=\"$({query} 2>/dev/null)\""))
    }

    /// Returns a rule for the group, because ufw before 0.36.2 cannot match VRRP. The rule for a unicast peer needs the
    /// protocol, or it would open every port.
    fn ufw_commands(&self, direction: Direction) -> Vec<String> {
        let protocol = ["proto", if self.endpoint.uses_ah { "ah" } else { "vrrp" }];
        let (addresses, incoming, protocol) = match &self.endpoint.destination {
            Destination::Group(group) => (std::slice::from_ref(group), "to", &[][..]),
            Destination::Peers(peers) => (&peers[..], "from", &protocol[..]),
        };
        let rule = |address: String| match direction {
            Direction::In => self.shell.command(&[&["ufw", "allow", incoming, &address], protocol].concat()),
            Direction::Out => {
                self.shell.command(&[&["ufw", "allow", "out", "to", &address], protocol].concat())
            }
        };
        addresses.iter().map(ToString::to_string).filter_map(rule).collect()
    }
}

fn suspect(what: &str, hook: Hook, drops: bool, is_managed: bool, commands: Vec<String>) -> Suspect {
    let state = if drops { "has policy drop" } else { "has rules that may drop adverts" };
    Suspect { is_likely: drops, is_managed, hook, note: format!("{what} {state}"), commands }
}

fn add_new(list: &mut Vec<String>, items: impl IntoIterator<Item = String>) {
    for item in items {
        if !list.contains(&item) {
            list.push(item);
        }
    }
}

/// Whether nft accepts `name` as a table or chain name on its command line.
fn is_identifier(name: &str) -> bool {
    name.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
        && name.chars().all(|c| c.is_ascii_alphanumeric() || "_-./".contains(c))
}

/// Whether packets of `family` pass the chains of a `table`.
fn filters_family(table: TableFamily, family: Family) -> bool {
    !matches!((table, family), (TableFamily::Ip, Family::V6) | (TableFamily::Ip6, Family::V4))
}

fn family_name(family: TableFamily) -> &'static str {
    match family {
        TableFamily::Ip => "ip",
        TableFamily::Ip6 => "ip6",
        TableFamily::Inet => "inet",
        TableFamily::Netdev => "netdev",
    }
}

fn iptables_program(family: Family) -> &'static str {
    match family {
        Family::V4 => "iptables",
        Family::V6 => "ip6tables",
    }
}

fn iptables_chain(hook: Hook) -> &'static str {
    match hook {
        Hook::Ingress | Hook::Prerouting => "PREROUTING",
        Hook::Input => "INPUT",
        Hook::Output => "OUTPUT",
        Hook::Postrouting => "POSTROUTING",
    }
}

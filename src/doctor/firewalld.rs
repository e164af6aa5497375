//! Finds the VIPs on a VMAC that firewalld treats differently from the addresses of its parent.

use std::collections::BTreeSet;

use vrrpd_model::config::OwnInterface;
use vrrpd_model::units::{Family, IfName, is_link_local};
use vrrpd_proto::track::Interfaces;

use super::code::Code;
use super::report::{Finding, MAX_LISTED};
use super::shell::Shell;
use super::target::{self, Target};

/// The services that the predefined zones allow for the host itself.
const HOST_SERVICES: [&str; 5] = ["ssh", "mdns", "samba-client", "dhcpv6-client", "cockpit"];
/// Stands for the target ACCEPT among what a zone allows.
const EVERYTHING: &str = "all traffic";

/// The settings of firewalld that affect a VMAC.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Firewalld {
    /// `None` if `firewall-cmd` has failed or timed out.
    pub zones: Option<Zones>,
    /// Whether `IPv6_rpfilter` is strict.
    pub has_strict_rpfilter: bool,
}

/// The zones of the running firewalld.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Zones {
    default: String,
    all: Vec<Zone>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Zone {
    name: String,
    /// Interface names. A final `+` matches any suffix.
    interfaces: Vec<String>,
    /// The services, ports and accepting rich rules.
    allowed: BTreeSet<String>,
    /// The IP protocols that the zone accepts.
    protocols: Vec<String>,
}

impl Zone {
    fn has_interface(&self, interface: &IfName) -> bool {
        self.interfaces.iter().any(|listed| listed == interface.as_str())
    }

    fn has_wildcard_for(&self, interface: &IfName) -> bool {
        let mut prefixes = self.interfaces.iter().filter_map(|listed| listed.strip_suffix('+'));
        prefixes.any(|prefix| interface.as_str().starts_with(prefix))
    }

    /// Whether the zone accepts everything, or names `protocol` as a protocol, as a service or in a rich rule.
    fn accepts(&self, protocol: &str) -> bool {
        let mut words = self.protocols.iter().chain(&self.allowed).flat_map(|entry| entry.split('"'));
        words.any(|word| word == protocol || word == EVERYTHING)
    }
}

impl Zones {
    /// Parses the output of `firewall-cmd` for `--get-default-zone` and for `--list-all-zones`.
    pub fn parse(default: &str, listing: &str) -> Self {
        let mut all: Vec<Zone> = Vec::new();
        for line in listing.lines() {
            let mut words = line.split_whitespace().map(str::to_owned);
            let Some(first) = words.next() else { continue };
            if !line.starts_with(char::is_whitespace) {
                all.push(Zone { name: first, ..Zone::default() });
            } else if let Some(zone) = all.last_mut() {
                match first.as_str() {
                    "interfaces:" => zone.interfaces.extend(words),
                    "protocols:" => zone.protocols.extend(words),
                    "services:" | "ports:" => {
                        zone.allowed.extend(words.filter(|word| !HOST_SERVICES.contains(&word.as_str())))
                    }
                    "target:" if line.ends_with("ACCEPT") => zone.allowed.extend([EVERYTHING.to_owned()]),
                    "rule" if line.contains(" accept") => zone.allowed.extend([line.trim().to_owned()]),
                    _ => {}
                }
            }
        }
        Self { default: default.trim().to_owned(), all }
    }

    fn of(&self, interface: &IfName) -> Option<&Zone> {
        if let Some(zone) = self.all.iter().find(|zone| zone.has_interface(interface)) {
            return Some(zone);
        }
        if let Some(zone) = self.all.iter().find(|zone| zone.has_wildcard_for(interface)) {
            return Some(zone);
        }
        self.all.iter().find(|zone| zone.name == self.default)
    }

    /// Reports what the zone of `parent` allows and that of `vmac` does not. `protocol` is that of the adverts.
    fn finding(&self, vmac: &IfName, parent: &IfName, protocol: &str, shell: Shell<'_>) -> Option<Finding> {
        let (actual, wanted) = (self.of(vmac)?, self.of(parent)?);
        let missing: Vec<&str> =
            wanted.allowed.difference(&actual.allowed).take(MAX_LISTED).map(String::as_str).collect();
        if missing.is_empty() || actual.allowed.contains(EVERYTHING) {
            return None;
        }
        // Adverts arrive on the VMAC too, so moving it to a zone that rejects them would cause a split brain.
        let add_protocol = (!wanted.accepts(protocol)).then(|| format!("--add-protocol={protocol}"));
        let options = add_protocol.into_iter().chain([format!("--change-interface={vmac}")]);
        let (actual, wanted, missing) = (&actual.name, &wanted.name, missing.join(", "));
        let message = format!(
            "VMAC {vmac} is in firewalld's zone {actual}, but only {parent}'s zone {wanted} allows {missing}"
        );
        let zone = format!("--zone={wanted}");
        Some(Finding {
            notes: vec!["repeat each command with --permanent to keep the setting".to_owned()],
            commands: options.filter_map(|option| shell.command(&["firewall-cmd", &zone, &option])).collect(),
            ..Finding::new(Code::VmacFiltered, message)
        })
    }
}

impl Firewalld {
    /// Returns the findings for the VMACs that hold the VIPs of an instance.
    pub(super) fn findings(
        &self,
        target: &Target<'_>,
        interfaces: &Interfaces,
        shell: Shell<'_>,
    ) -> Vec<Finding> {
        let protocol = target.endpoint.protocol();
        let mut findings = Vec::new();
        for own in vmacs_with_vips(target) {
            let Some(parent) = interfaces.by_name(&own.parent) else { continue };
            let link =
                target::existing(own, parent.index, interfaces).and_then(|index| interfaces.by_index(index));
            let name = link.map_or(&own.name, |link| &link.name);
            findings.extend(
                self.zones.as_ref().and_then(|zones| zones.finding(name, &parent.name, protocol, shell)),
            );
            // Without such an address, the route to the clients uses the VMAC.
            let has_route = interfaces
                .addresses_on(parent.index)
                .any(|(address, _)| address.is_ipv6() && !is_link_local(address));
            if self.has_strict_rpfilter && own.family == Family::V6 && has_route {
                findings.push(rpfilter_finding(name, &parent.name));
            }
        }
        findings
    }

    /// Returns a note if the zone of a VMAC could not be checked.
    pub(super) fn note(&self, target: &Target<'_>) -> Option<String> {
        let OwnInterface { name, parent, .. } =
            vmacs_with_vips(target).next().filter(|_| self.zones.is_none())?;
        Some(format!("firewall-cmd cannot list the zones; check that VMAC {name} is in the zone of {parent}"))
    }
}

fn vmacs_with_vips<'a>(target: &Target<'a>) -> impl Iterator<Item = &'a OwnInterface> {
    let settings = target.settings;
    settings
        .own_interfaces()
        .filter(move |own| settings.all_addresses().any(|vip| settings.device_of(vip) == Some(&own.name)))
}

fn rpfilter_finding(vmac: &IfName, parent: &IfName) -> Finding {
    let message = format!(
        "firewalld drops IPv6 packets that arrive on VMAC {vmac} from clients whose route uses {parent}"
    );
    let note = "set IPv6_rpfilter=loose in /etc/firewalld/firewalld.conf, or `no` if firewalld lacks that value, and run \
                `firewall-cmd --reload`, which discards changes made without --permanent";
    Finding { notes: vec![note.to_owned()], ..Finding::new(Code::VmacFiltered, message) }
}

//! Who may have removed addresses that are ours, and what to tell him: network managers take away what they did not add.

use std::fmt;
use std::fs;
use std::path::Path;

use vrrpd_model::units::IfIndex;

use super::device;

/// Bits of a port that are a process id when libnl chose it; the rest tells sockets of the process apart.
const LIBNL_PROCESS: u32 = 0x3f_ffff;

/// Somebody who removes addresses from an interface.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Remover {
    /// Name of the interface.
    interface: String,
    who: Who,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Who {
    Networkd,
    NetworkManager,
    Dhcpcd,
    /// None of these: name and number.
    Process(String, u32),
    /// Ended since, such as `ip`.
    Unknown,
}

/// Who it is, and what the operator can do about it.
impl fmt::Display for Remover {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let interface = &self.interface;
        match &self.who {
            Who::Networkd => write!(
                f,
                "systemd-networkd looks after {interface}; KeepConfiguration=yes in [Network] of its .network file lets \
                 addresses be, ManageForeignRoutes=no and ManageForeignRoutingPolicyRules=no in networkd.conf routes \
                 and rules",
            ),
            Who::NetworkManager => write!(
                f,
                "NetworkManager looks after {interface}; `nmcli device set {interface} managed no` ends that, and for \
                 good unmanaged-devices in [keyfile] of NetworkManager.conf",
            ),
            Who::Dhcpcd => write!(
                f,
                "dhcpcd looks after {interface}; `denyinterfaces {interface}` in dhcpcd.conf ends that"
            ),
            Who::Process(name, pid) => write!(f, "on {interface} the last time {name}, process {pid}"),
            Who::Unknown => write!(
                f,
                "on {interface} a process that has ended since, perhaps a script with `ip address flush`"
            ),
        }
    }
}

impl Remover {
    /// Who removed an address of `interface`: by the netlink port that asked the kernel to, if that is known, else by
    /// what network managers say of the interface below `/run`. Reads a handful of small files.
    pub(super) fn find(interface: IfIndex, port: Option<u32>) -> Self {
        let who = match port.and_then(|port| of_port(port, Path::new("/proc"))) {
            Some((process, _)) if process.starts_with("systemd-network") => Who::Networkd,
            Some((process, _)) if process == "NetworkManager" => Who::NetworkManager,
            Some((process, _)) if process == "dhcpcd" => Who::Dhcpcd,
            Some((process, pid)) => Who::Process(process, pid),
            None => keeper(interface, Path::new("/run")).unwrap_or(Who::Unknown),
        };
        Self { interface: device::name(interface).unwrap_or_default(), who }
    }
}

/// The process that a port belongs to. The kernel gives the first socket of a process its number; libnl adds to it.
fn of_port(port: u32, proc: &Path) -> Option<(String, u32)> {
    // Further sockets get numbers from the upper half, which say nothing.
    let chosen = i32::try_from(port).ok().map(|_| port & LIBNL_PROCESS);
    [Some(port), chosen].into_iter().flatten().find_map(|pid| {
        let name = fs::read_to_string(proc.join(pid.to_string()).join("comm")).ok()?;
        Some((name.trim_end().to_owned(), pid))
    })
}

/// The network manager that says that the interface is his.
fn keeper(interface: IfIndex, run: &Path) -> Option<Who> {
    let says = |file: &str, words: &str| {
        let text = fs::read_to_string(run.join(file).join(interface.get().to_string()));
        text.is_ok_and(|text| text.lines().any(|line| line == words))
    };
    if says("systemd/netif/links", "ADMIN_STATE=configured") {
        Some(Who::Networkd)
    } else if says("NetworkManager/devices", "managed=true") {
        Some(Who::NetworkManager)
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_names_the_process_whose_number_it_is_or_holds() {
        let proc = tempfile::tempdir().unwrap();
        fs::create_dir(proc.path().join("812")).unwrap();
        fs::write(proc.path().join("812/comm"), "connmand\n").unwrap();
        let connman = Some(("connmand".to_owned(), 812));
        let cases = [
            (812, connman.clone()),
            (812 | 3 << 22, connman),
            (813, None),
            // What the kernel gives to a second socket.
            (812 | 1 << 31, None),
        ];
        for (port, expected) in cases {
            assert_eq!(of_port(port, proc.path()), expected, "{port:#x}");
        }
    }

    #[test]
    fn managers_are_known_by_what_they_say_of_the_interface() {
        let run = tempfile::tempdir().unwrap();
        let (networkd, nm) =
            (run.path().join("systemd/netif/links"), run.path().join("NetworkManager/devices"));
        fs::create_dir_all(&networkd).unwrap();
        fs::create_dir_all(&nm).unwrap();
        fs::write(networkd.join("2"), "# private\nADMIN_STATE=configured\nOPER_STATE=routable\n").unwrap();
        fs::write(networkd.join("3"), "ADMIN_STATE=unmanaged\n").unwrap();
        fs::write(nm.join("3"), "[device]\nmanaged=true\n").unwrap();
        fs::write(nm.join("4"), "[device]\nmanaged=false\n").unwrap();
        let known = |index| keeper(IfIndex::new(index).unwrap(), run.path());
        let expected = [Some(Who::Networkd), Some(Who::NetworkManager), None, None];
        assert_eq!([known(2), known(3), known(4), known(5)], expected);
    }
}

//! Identifies the process that removed a virtual IP, and suggests a fix. Network managers remove addresses
//! that they did not add.

use std::fmt;
use std::fs;
use std::path::Path;

use vrrpd_model::units::IfIndex;

use super::device;

/// The bits of a netlink port ID in which libnl stores the process ID. The other bits number the sockets of
/// the process.
const LIBNL_PROCESS: u32 = 0x3f_ffff;

/// The process that removed an address from an interface, as far as it is known.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Remover {
    interface: String,
    culprit: Culprit,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Culprit {
    Networkd,
    NetworkManager,
    Dhcpcd,
    /// The address was removed by the process with this name and PID.
    Process(String, u32),
    /// The address was removed by an unknown process that has since exited, such as `ip`.
    Unknown,
}

/// Describes which process removed an address, and how the operator can prevent that.
impl fmt::Display for Remover {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let interface = &self.interface;
        match &self.culprit {
            Culprit::Networkd => write!(
                f,
                "systemd-networkd manages {interface}; set KeepConfiguration=yes in the [Network] section of its \
                 .network file to keep addresses, and ManageForeignRoutes=no and \
                 ManageForeignRoutingPolicyRules=no in networkd.conf to keep routes and rules",
            ),
            Culprit::NetworkManager => write!(
                f,
                "NetworkManager manages {interface}; run `nmcli device set {interface} managed no`, and make \
                 that permanent with unmanaged-devices in the [keyfile] section of NetworkManager.conf",
            ),
            Culprit::Dhcpcd => {
                write!(f, "dhcpcd manages {interface}; add `denyinterfaces {interface}` to dhcpcd.conf")
            }
            Culprit::Process(name, pid) => {
                write!(f, "the last removal from {interface} was by {name} (PID {pid})")
            }
            Culprit::Unknown => write!(
                f,
                "the last removal from {interface} was by a process that has exited, such as a script that runs \
                 `ip address flush`"
            ),
        }
    }
}

impl Remover {
    /// Identifies the process that removed an address from `interface`: by the netlink port of its request if
    /// known, or else from the state files of network managers in `/run`. Reads a few small files.
    pub(super) fn find(interface: IfIndex, port: Option<u32>) -> Self {
        let culprit = match port.and_then(|port| of_port(port, Path::new("/proc"))) {
            Some((process, _)) if process.starts_with("systemd-network") => Culprit::Networkd,
            Some((process, _)) if process == "NetworkManager" => Culprit::NetworkManager,
            Some((process, _)) if process == "dhcpcd" => Culprit::Dhcpcd,
            Some((process, pid)) => Culprit::Process(process, pid),
            None => manager_of(interface, Path::new("/run")).unwrap_or(Culprit::Unknown),
        };
        Self { interface: device::name(interface).unwrap_or_default(), culprit }
    }
}

/// The name and PID of the process that owns a netlink port. The kernel gives a process's first socket the
/// PID as its port; libnl adds high bits to the PID.
fn of_port(port: u32, proc: &Path) -> Option<(String, u32)> {
    // The kernel gives further sockets negative port IDs, which are unrelated to the PID.
    let chosen = i32::try_from(port).ok().map(|_| port & LIBNL_PROCESS);
    [Some(port), chosen].into_iter().flatten().find_map(|pid| {
        let name = fs::read_to_string(proc.join(pid.to_string()).join("comm")).ok()?;
        Some((name.trim_end().to_owned(), pid))
    })
}

/// The network manager whose state files list the interface as managed.
fn manager_of(interface: IfIndex, run: &Path) -> Option<Culprit> {
    let has_line = |file: &str, expected_line: &str| {
        let text = fs::read_to_string(run.join(file).join(interface.get().to_string()));
        text.is_ok_and(|text| text.lines().any(|line| line == expected_line))
    };
    if has_line("systemd/netif/links", "ADMIN_STATE=configured") {
        Some(Culprit::Networkd)
    } else if has_line("NetworkManager/devices", "managed=true") {
        Some(Culprit::NetworkManager)
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn port_resolves_to_the_process_whose_pid_it_contains() {
        let proc = tempfile::tempdir().unwrap();
        fs::create_dir(proc.path().join("812")).unwrap();
        fs::write(proc.path().join("812/comm"), "connmand\n").unwrap();
        let connman = Some(("connmand".to_owned(), 812));
        let cases = [
            (812, connman.clone()),
            (812 | 3 << 22, connman),
            (813, None),
            // A port that the kernel assigns to a second socket.
            (812 | 1 << 31, None),
        ];
        for (port, expected) in cases {
            assert_eq!(of_port(port, proc.path()), expected, "{port:#x}");
        }
    }

    #[test]
    fn managers_are_identified_by_their_state_files() {
        let run = tempfile::tempdir().unwrap();
        let (networkd, nm) =
            (run.path().join("systemd/netif/links"), run.path().join("NetworkManager/devices"));
        fs::create_dir_all(&networkd).unwrap();
        fs::create_dir_all(&nm).unwrap();
        fs::write(networkd.join("2"), "# private\nADMIN_STATE=configured\nOPER_STATE=routable\n").unwrap();
        fs::write(networkd.join("3"), "ADMIN_STATE=unmanaged\n").unwrap();
        fs::write(nm.join("3"), "[device]\nmanaged=true\n").unwrap();
        fs::write(nm.join("4"), "[device]\nmanaged=false\n").unwrap();
        let found = |index| manager_of(IfIndex::new(index).unwrap(), run.path());
        let expected = [Some(Culprit::Networkd), Some(Culprit::NetworkManager), None, None];
        assert_eq!([found(2), found(3), found(4), found(5)], expected);
    }
}

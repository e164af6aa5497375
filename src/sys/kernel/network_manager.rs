//! Identifies the process that removed an address, route or rule, and suggests a fix. Network managers remove those
//! that they did not add.

use std::fmt;
use std::fs;
use std::path::Path;
use std::time::Duration;

use vrrpd_model::units::{IfIndex, Instant};

use super::device;

/// The bits of a netlink port ID in which libnl stores the process ID. The other bits number the sockets of
/// the process.
const LIBNL_PROCESS: u32 = 0x3f_ffff;

/// The netlink groups that systemd-networkd and NetworkManager subscribe to, on the socket that also sends their requests.
const MANAGER_GROUPS: u32 =
    (libc::RTMGRP_LINK | libc::RTMGRP_IPV4_IFADDR | libc::RTMGRP_IPV4_ROUTE).cast_unsigned();
/// How long the sender of a removal is cached, because a network manager may remove thousands of VIPs in a row.
const CACHE_TIME: Duration = Duration::from_millis(50);

/// Recognizes removals by network managers.
#[derive(Debug, Default)]
pub(super) struct NetworkManagers {
    last: Option<Lookup>,
}

#[derive(Debug)]
struct Lookup {
    request: (Option<u32>, Option<IfIndex>),
    is_manager: bool,
    at: Instant,
}

impl NetworkManagers {
    /// Whether a network manager sent a removal from the netlink `port`. The kernel names no port for an IPv6 address,
    /// whose removal is therefore attributed to the manager of `interface`, if it has one.
    pub(super) fn have_removed(&mut self, port: Option<u32>, interface: Option<IfIndex>) -> bool {
        let (request, now) = ((port, interface), super::now());
        self.last.take_if(|last| last.request != request || now.since(last.at) > CACHE_TIME);
        let look_up = || {
            let culprit = identify(port, interface, Path::new("/"));
            Lookup {
                request,
                is_manager: !matches!(culprit, Culprit::Process(..) | Culprit::Unknown),
                at: now,
            }
        };
        self.last.get_or_insert_with(look_up).is_manager
    }
}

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
    /// A network manager whose process and state files are not visible, as from a container.
    HiddenManager,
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
                 .network file",
            ),
            Culprit::NetworkManager => write!(
                f,
                "NetworkManager manages {interface}; find out what reapplies or reactivates its connection",
            ),
            Culprit::HiddenManager => write!(f, "a network manager of the host reconfigures {interface}"),
            Culprit::Dhcpcd => {
                write!(f, "dhcpcd manages {interface}; find out why it reconfigures the interface")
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
    /// Identifies the process that removed an address from `interface` through the netlink `port`.
    pub(super) fn find(interface: IfIndex, port: Option<u32>) -> Self {
        let culprit = identify(port, Some(interface), Path::new("/"));
        Self { interface: device::name(interface).unwrap_or_default(), culprit }
    }
}

/// Returns the `.network` file with which a running systemd-networkd manages `interface`.
pub(crate) fn networkd_file(interface: IfIndex) -> Option<String> {
    let state = fs::read_to_string(format!("/run/systemd/netif/links/{}", interface.get())).ok()?;
    let file = state.lines().find_map(|line| line.strip_prefix("NETWORK_FILE="))?;
    (identify(None, Some(interface), Path::new("/")) == Culprit::Networkd).then(|| file.to_owned())
}

/// Identifies the sender of a removal from a few small files in `proc` and `run` below `root`.
fn identify(port: Option<u32>, interface: Option<IfIndex>, root: &Path) -> Culprit {
    let proc = root.join("proc");
    let manager = || manager_of(interface?, &root.join("run"));
    let Some(port) = port else {
        // The state files may be those of a manager that has stopped, or that runs in another network namespace.
        return manager().filter(|_| !subscribed_ports(&proc).is_empty()).unwrap_or(Culprit::Unknown);
    };
    match of_port(port, &proc) {
        Some((process, _)) if process.starts_with("systemd-network") => Culprit::Networkd,
        Some((process, _)) if process == "NetworkManager" => Culprit::NetworkManager,
        Some((process, _)) if process == "dhcpcd" => Culprit::Dhcpcd,
        // PID 1 opens the socket of systemd-networkd, and a container does not see the host's processes.
        Some((_, 1)) | None if subscribed_ports(&proc).contains(&port) => {
            manager().unwrap_or(Culprit::HiddenManager)
        }
        Some((process, pid)) => Culprit::Process(process, pid),
        None => Culprit::Unknown,
    }
}

/// The ports of this network namespace's rtnetlink sockets that have subscribed to [`MANAGER_GROUPS`].
fn subscribed_ports(proc: &Path) -> Vec<u32> {
    let table = fs::read_to_string(proc.join("thread-self/net/netlink")).unwrap_or_default();
    let subscribed = |line: &str| {
        let mut fields = line.split_whitespace().skip(1);
        let (protocol, port, groups) = (fields.next()?, fields.next()?, fields.next()?);
        let groups = u32::from_str_radix(groups, 16).ok()?;
        port.parse().ok().filter(|_| protocol == "0" && groups & MANAGER_GROUPS == MANAGER_GROUPS)
    };
    table.lines().filter_map(subscribed).collect()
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
    let has_line = |file: &str, matches: fn(&str) -> bool| {
        let text = fs::read_to_string(run.join(file).join(interface.get().to_string()));
        text.is_ok_and(|text| text.lines().any(matches))
    };
    // A starting systemd-networkd removes addresses before it records that it configures the interface.
    let is_managed = |line: &str| line.strip_prefix("ADMIN_STATE=").is_some_and(|state| state != "unmanaged");
    if has_line("systemd/netif/links", is_managed) {
        Some(Culprit::Networkd)
    } else if has_line("NetworkManager/devices", |line| line == "managed=true") {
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
    fn a_manager_without_a_visible_process_is_recognized_by_its_socket() {
        let root = tempfile::tempdir().unwrap();
        let sockets = "sk Eth Pid Groups\nd1 0 1 800405dd\nd2 0 40 000405d1\nd3 0 41 00000000\nd4 15 42 ffffffff\n\
                       d5 0 43 000405d1\n";
        for (file, text) in [
            ("proc/thread-self/net/netlink", sockets),
            ("proc/1/comm", "systemd\n"),
            ("proc/43/comm", "python3\n"),
            ("run/systemd/netif/links/2", "ADMIN_STATE=initialized\n"),
        ] {
            let path = root.path().join(file);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        for (port, index, expected) in [
            (Some(1), 2, Culprit::Networkd),
            (Some(40), 3, Culprit::HiddenManager),
            (Some(41), 2, Culprit::Unknown),
            (Some(42), 2, Culprit::Unknown),
            (Some(43), 2, Culprit::Process("python3".to_owned(), 43)),
            (None, 2, Culprit::Networkd),
            (None, 3, Culprit::Unknown),
        ] {
            assert_eq!(identify(port, IfIndex::new(index), root.path()), expected, "{port:?} {index}");
        }
    }

    #[test]
    fn managers_are_identified_by_their_state_files() {
        let run = tempfile::tempdir().unwrap();
        let (networkd, nm) =
            (run.path().join("systemd/netif/links"), run.path().join("NetworkManager/devices"));
        fs::create_dir_all(&networkd).unwrap();
        fs::create_dir_all(&nm).unwrap();
        fs::write(networkd.join("2"), "# private\nADMIN_STATE=configuring\nNETWORK_FILE=/a.network\n")
            .unwrap();
        fs::write(networkd.join("3"), "ADMIN_STATE=unmanaged\n").unwrap();
        fs::write(nm.join("3"), "[device]\nmanaged=true\n").unwrap();
        fs::write(nm.join("4"), "[device]\nmanaged=false\n").unwrap();
        let found = |index| manager_of(IfIndex::new(index).unwrap(), run.path());
        let expected = [Some(Culprit::Networkd), Some(Culprit::NetworkManager), None, None];
        assert_eq!([found(2), found(3), found(4), found(5)], expected);
    }
}

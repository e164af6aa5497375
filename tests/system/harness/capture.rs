//! Packet capture with tcpdump on the bridge. tshark decodes it, so the result is independent of vrrpd's own
//! decoder.

use std::cell::RefCell;
use std::fs;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tempfile::TempDir;

use crate::harness::lab::Lab;
use crate::harness::namespace::Namespace;
use crate::harness::notifier::Lines;
use crate::harness::protocol::Protocol;
use crate::harness::wire::Wire;

/// Last byte of the bridge's MAC address, from which tests send invalid packets.
const JUNK_SENDER: u8 = 0xfe;

/// The VRID of nearly all tests. Some examples also use [`SECOND_VRID`].
const VRID: u8 = 51;
const SECOND_VRID: u8 = 52;

/// Marker frame (broadcast, local experimental EtherType). Once it is in the file, all earlier frames are
/// too.
const END_MARKER: &[u8] =
    b"\xff\xff\xff\xff\xff\xff\x02\x00\x00\x00\x00\xfe\x88\xb5the capture ends here, says the observer....";
const FILTER: &str = "ip proto 112 or ip proto 51 or ip6 proto 112 or arp or icmp6 or ether proto 0x88b5";
/// The tshark fields to print, in the order that [`Frames::read`] expects.
const FIELDS: &[&str] = &[
    "frame.time_epoch",
    "eth.src",
    "ip.src",
    "ipv6.src",
    "ip.ttl",
    "ipv6.hlim",
    "vrrp.version",
    "vrrp.type",
    "vrrp.virt_rtr_id",
    "vrrp.prio",
    "vrrp.auth_type",
    "vrrp.checksum.status",
    "arp.opcode",
    "arp.src.proto_ipv4",
    "arp.dst.proto_ipv4",
    "arp.dst.hw_mac",
    "arp.src.hw_mac",
    "icmpv6.type",
    "icmpv6.nd.na.target_address",
    "icmpv6.nd.na.flag.o",
];
const LIMIT: Duration = Duration::from_secs(20);

/// A running tcpdump. [`Capture::frames`] stops it and returns what it captured.
pub(crate) struct Capture {
    bridge: Arc<Namespace>,
    tcpdump: RefCell<Child>,
    directory: TempDir,
    notifier: crate::harness::notifier::Notifier,
}

/// One captured VRRP advert.
#[derive(Clone, Debug)]
pub(crate) struct Advert {
    /// Kernel timestamp, since the Unix epoch.
    pub(crate) at: Duration,
    /// The sending node, taken from the last byte of the source MAC address. A virtual MAC address hides it.
    pub(crate) node: u8,
    pub(crate) vrid: u8,
    pub(crate) mac: String,
    pub(crate) source: String,
    pub(crate) priority: u8,
    pub(crate) version: u8,
    pub(crate) hop_limit: u8,
    pub(crate) auth_type: Option<u8>,
    pub(crate) has_valid_checksum: bool,
}

/// A gratuitous ARP or an unsolicited neighbour advertisement.
#[derive(Clone, Debug)]
pub(crate) struct Announcement {
    pub(crate) at: Duration,
    pub(crate) node: u8,
    pub(crate) mac: String,
    pub(crate) address: String,
    /// Whether the frame is well-formed: an ARP request for the sender's own address with target MAC
    /// ff:ff:ff:ff:ff:ff, or a neighbour advertisement with the Override flag.
    pub(crate) well_formed: bool,
}

/// The decoded contents of a capture.
#[derive(Debug, Default)]
pub(crate) struct Frames {
    pub(crate) adverts: Vec<Advert>,
    pub(crate) announcements: Vec<Announcement>,
    /// ARP replies, as the sender's MAC address and IP address.
    pub(crate) answers: Vec<(String, String)>,
}

impl Capture {
    pub(crate) fn start(lab: &Lab) -> Self {
        let directory = TempDir::with_prefix("vrrpd-capture-").unwrap();
        let mut command = Command::new("tcpdump");
        // In immediate mode every slot of the ring has the snapshot length. With the defaults the ring holds so few
        // frames that a burst of announcements overflows it.
        command.args(["--snapshot-length", "2048", "--buffer-size", "8192"]);
        command.args(["-i", "br0", "-U", "--immediate-mode", "-Z", "root", "-w"]);
        command.arg(directory.path().join("pcap")).arg(FILTER).stderr(Stdio::piped()).stdout(Stdio::null());
        let mut tcpdump = lab.bridge.inside(move || command.spawn()).expect("tcpdump is needed");
        let output = Lines::default();
        output.follow(tcpdump.stderr.take().unwrap(), &lab.notifier);
        lab.wait(LIMIT, "tcpdump listens", || output.count(|line| line.contains("listening on")) > 0);
        Self {
            bridge: Arc::clone(&lab.bridge),
            tcpdump: tcpdump.into(),
            directory,
            notifier: lab.notifier.clone(),
        }
    }

    /// Stops the capture and decodes it with tshark.
    pub(crate) fn frames(&self) -> Frames {
        let path = self.directory.path().join("pcap");
        Wire::new(&self.bridge, "br0").send(END_MARKER);
        // More adverts may follow the marker, so it is not necessarily at the end of the file.
        let complete = || {
            fs::read(&path).is_ok_and(|bytes| bytes.windows(END_MARKER.len()).any(|part| part == END_MARKER))
        };
        assert!(self.notifier.wait(LIMIT, complete).is_some(), "tcpdump did not see the end mark");
        kill(Pid::from_raw(self.tcpdump.borrow().id().cast_signed()), Signal::SIGTERM).unwrap();
        let _status = self.tcpdump.borrow_mut().wait();

        let mut tshark = tshark();
        tshark.args(["-n", "-T", "fields", "-E", "separator=/t", "-E", "occurrence=f", "-r"]).arg(&path);
        // keepalived includes the pseudo-header in the VRRPv3 checksum over IPv4.
        tshark.args(["-o", "vrrp.v3_checksum_as_in_v2:FALSE"]);
        for field in FIELDS {
            tshark.args(["-e", field]);
        }
        let output = tshark.output().expect("tshark is needed");
        assert!(output.status.success(), "tshark: {}", String::from_utf8_lossy(&output.stderr));
        let mut frames = Frames::default();
        for line in String::from_utf8(output.stdout).unwrap().lines() {
            frames.read(&line.split('\t').collect::<Vec<_>>());
        }
        frames
    }
}

/// Returns a tshark command with the lowest priority, because its startup would take the CPU from tests that measure time.
pub(crate) fn tshark() -> Command {
    let mut command = Command::new("nice");
    command.args(["-n", "19", "tshark"]);
    command
}

impl Frames {
    fn read(&mut self, fields: &[&str]) {
        let &[
            at,
            mac,
            ip4,
            ip6,
            ttl,
            hops,
            version,
            kind,
            vrid,
            prio,
            auth,
            sum,
            op,
            spa,
            tpa,
            tha,
            sha,
            icmp,
            target,
            o,
        ] = fields
        else {
            panic!("tshark gave {} fields", fields.len())
        };
        // Skip ICMPv6 errors that quote an advert. A host without a daemon sends them.
        if !icmp.is_empty() && !prio.is_empty() {
            return;
        }
        let at = Duration::from_secs_f64(at.parse().unwrap());
        let node = mac.rsplit(':').next().and_then(|last| u8::from_str_radix(last, 16).ok()).unwrap();
        let number = |text: &str| text.parse::<u8>().unwrap_or_else(|_| panic!("`{text}` in {fields:?}"));
        let is_junk = node == JUNK_SENDER && !prio.is_empty() && (number(kind), number(vrid)) != (1, VRID);
        if !prio.is_empty() && !is_junk {
            assert!(number(kind) == 1 && [VRID, SECOND_VRID].contains(&number(vrid)), "{fields:?}");
            let is_source = !ip4.is_empty() || ip6.starts_with("fe80:") || ip6.starts_with("2001:db8::");
            assert!(is_source, "source of an advert: {fields:?}");
            self.adverts.push(Advert {
                at,
                node,
                vrid: number(vrid),
                mac: mac.to_owned(),
                source: if ip4.is_empty() { ip6.to_owned() } else { ip4.to_owned() },
                priority: number(prio),
                version: number(version),
                hop_limit: number(if ttl.is_empty() { hops } else { ttl }),
                auth_type: auth.parse().ok(),
                has_valid_checksum: matches!(sum, "1" | "Good"),
            });
        } else if op == "2" {
            self.answers.push((sha.to_owned(), spa.to_owned()));
        } else if !op.is_empty() && spa == tpa {
            let well_formed = op == "1" && tha == "ff:ff:ff:ff:ff:ff";
            let (mac, address) = (mac.to_owned(), spa.to_owned());
            self.announcements.push(Announcement { at, node, mac, address, well_formed });
        } else if icmp == "136" {
            let well_formed = matches!(o, "1" | "True");
            let (mac, address) = (mac.to_owned(), target.to_owned());
            self.announcements.push(Announcement { at, node, mac, address, well_formed });
        }
    }

    pub(crate) fn of(&self, node: u8) -> impl DoubleEndedIterator<Item = &Advert> {
        self.of_router(VRID, node)
    }

    /// Returns the adverts that `node` sent for one VRID.
    pub(crate) fn of_router(&self, vrid: u8, node: u8) -> impl DoubleEndedIterator<Item = &Advert> {
        self.adverts.iter().filter(move |advert| (advert.vrid, advert.node) == (vrid, node))
    }

    pub(crate) fn last_of(&self, node: u8) -> &Advert {
        self.of(node).next_back().unwrap_or_else(|| panic!("no advert of node {node} was captured"))
    }

    /// Returns the first advert of `node` later than `after`.
    pub(crate) fn first_after(&self, node: u8, after: Duration) -> &Advert {
        let mut later = self.of(node).filter(|advert| advert.at > after);
        later
            .next()
            .unwrap_or_else(|| panic!("no advert of node {node} was captured after {after:?}: {self:#?}"))
    }

    /// Returns the longest time between two consecutive adverts of `node`.
    pub(crate) fn longest_gap(&self, node: u8) -> Duration {
        let times: Vec<Duration> = self.of(node).map(|advert| advert.at).collect();
        times.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap_or_default()
    }

    /// Asserts that every advert has the checksum, version, authentication type and TTL that `protocol`
    /// requires.
    pub(crate) fn assert_valid(&self, protocol: Protocol) {
        assert!(!self.adverts.is_empty(), "no advert was captured");
        for advert in &self.adverts {
            let is_verifiable = protocol.is_checksum_verifiable();
            assert!(advert.has_valid_checksum || !is_verifiable, "tshark reports a bad checksum: {advert:?}");
            assert_eq!(advert.version, protocol.version(), "{advert:?}");
            assert_eq!(advert.auth_type, protocol.auth_type(), "{advert:?}");
            assert_eq!(advert.hop_limit, protocol.hop_limit(), "{advert:?}");
        }
    }
}

impl Drop for Capture {
    fn drop(&mut self) {
        let _gone_already = self.tcpdump.borrow_mut().kill();
        let _status = self.tcpdump.borrow_mut().wait();
    }
}

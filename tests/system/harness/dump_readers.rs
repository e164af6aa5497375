//! Reads the dump files the way monitoring tools do: keepalived-exporter's text and JSON parsers, and VyOS's
//! wait for a file.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use nix::sys::inotify::{AddWatchFlags, InitFlags, Inotify};
use serde_json::Value;

/// The fields that keepalived-exporter extracts for an instance.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Exported {
    pub(crate) state: String,
    pub(crate) wanted_state: String,
    pub(crate) interface: String,
    pub(crate) garp_delay: u32,
    pub(crate) vrid: u8,
    /// Each VIP with its interface.
    pub(crate) addresses: Vec<(String, String)>,
    pub(crate) excluded: Vec<(String, String)>,
}

/// The status and the state that keepalived-exporter extracts for a script.
pub(crate) type ExportedScript = (String, String);

/// Parses the instances and scripts in `keepalived.data` line by line, as keepalived-exporter does.
pub(crate) fn exporter_reads_data(
    text: &str,
) -> (BTreeMap<String, Exported>, BTreeMap<String, ExportedScript>) {
    let (mut instances, mut scripts) = (BTreeMap::<String, Exported>::new(), BTreeMap::new());
    let (mut instance, mut script) = (None::<String>, None::<String>);
    let mut key = String::new();
    for line in text.lines() {
        if line.starts_with(" VRRP Instance") && line.contains('=') {
            instance = Some(value(line));
            instances.entry(value(line)).or_default();
        } else if line.starts_with(" VRRP Script") && line.contains('=') {
            (instance, script) = (None, Some(value(line)));
            scripts.entry(value(line)).or_insert_with(|| (String::new(), String::new()));
        } else if !line.starts_with("   ") {
            (instance, script) = (None, None);
        } else if let Some(script) = &script {
            let script = scripts.get_mut(script).unwrap();
            match line.split('=').next().unwrap().trim() {
                "Status" => script.0 = value(line),
                "State" => script.1 = value(line),
                _ => {}
            }
        } else if let Some(instance) = &instance {
            if !line.starts_with("     ") {
                let separator = ['=', ':'].into_iter().find(|one| line.contains(*one));
                let Some(separator) = separator else { continue };
                key = line.split(separator).next().unwrap().trim().to_owned();
            }
            instances.get_mut(instance).unwrap().take(&key, line);
        }
    }
    (instances, scripts)
}

impl Exported {
    /// Parses one line of an instance in `keepalived.data`. For an indented list item, `key` is the key above it.
    fn take(&mut self, key: &str, line: &str) {
        match key {
            "State" => self.state = known_state(line),
            "Wantstate" => self.wanted_state = known_state(line),
            "Interface" => self.interface = value(line),
            "Gratuitous ARP delay" => self.garp_delay = value(line).parse().unwrap(),
            "Virtual Router ID" => self.vrid = value(line).parse().unwrap(),
            _ if key.starts_with("Virtual IP Excluded") => self.excluded.extend(address(line)),
            _ if key.starts_with("Virtual IP (") || key == "Virtual IP" => {
                self.addresses.extend(address(line))
            }
            _ => {}
        }
    }
}

fn value(line: &str) -> String {
    line.split('=').nth(1).unwrap().trim().to_owned()
}

/// Returns the VRRP state in a line of `keepalived.data`. Panics on a state that keepalived-exporter rejects.
fn known_state(line: &str) -> String {
    let state = value(line);
    assert!(["INIT", "BACKUP", "MASTER", "FAULT"].contains(&&*state), "{line}");
    state
}

/// Parses a VIP line of `keepalived.data` into the address and the interface name.
fn address(line: &str) -> Option<(String, String)> {
    let item = line.strip_prefix("     ")?;
    let text: Vec<&str> = item.split(' ').collect();
    Some((text[0].to_owned(), text[2].to_owned()))
}

/// The counters of an instance, keyed by `Section/Key`.
pub(crate) type Counters = BTreeMap<String, u64>;

/// Parses `keepalived.stats` as keepalived-exporter does.
pub(crate) fn exporter_reads_stats(text: &str) -> BTreeMap<String, Counters> {
    let mut instances = BTreeMap::<String, Counters>::new();
    let (mut instance, mut section) = (String::new(), String::new());
    for line in text.lines() {
        if let Some(name) = line.strip_prefix("VRRP Instance: ") {
            (instance, section) = (name.to_owned(), String::new());
            instances.insert(instance.clone(), Counters::new());
        } else if let Some(name) = line.strip_suffix(':') {
            section = format!("{}/", name.trim());
        } else {
            let (key, value) = line.split_once(": ").unwrap();
            if !key.starts_with("    ") {
                section.clear();
            }
            let counters = instances.get_mut(&instance).unwrap();
            counters.insert(format!("{section}{}", key.trim()), value.parse().unwrap());
        }
    }
    instances
}

/// Parses `keepalived.json` and asserts the field types that keepalived-exporter and VyOS require.
pub(crate) fn monitors_read_json(text: &str) -> Vec<Value> {
    let Value::Array(instances) = serde_json::from_str(text).unwrap() else { panic!("no array: {text}") };
    for instance in &instances {
        let (data, stats) = (&instance["data"], instance["stats"].as_object().unwrap());
        for key in ["state", "wantstate", "garp_delay", "vrid", "effective_priority"] {
            assert!(data[key].is_u64(), "{key}: {data}");
        }
        for key in ["iname", "ifp_ifname"] {
            assert!(data[key].is_string(), "{key}: {data}");
        }
        assert!(data["vips"].is_array() && data["last_transition"].is_number(), "{data}");
        assert!(stats.values().all(Value::is_u64), "{stats:?}");
    }
    instances
}

/// Requests a dump and waits, as VyOS does, until the file `name` has been closed after writing.
pub(crate) fn vyos_waits_for(directory: &Path, name: &str, request: impl FnOnce()) {
    let inotify = Inotify::init(InitFlags::IN_NONBLOCK).unwrap();
    inotify.add_watch(directory, AddWatchFlags::IN_CLOSE_WRITE).unwrap();
    request();
    let started_at = Instant::now();
    loop {
        let events = inotify.read_events().unwrap_or_default();
        if events.iter().any(|event| event.name.as_deref().is_some_and(|closed| closed == name)) {
            return;
        }
        assert!(started_at.elapsed() < Duration::from_secs(30), "{name} was never closed");
        let mut waits =
            [nix::poll::PollFd::new(std::os::fd::AsFd::as_fd(&inotify), nix::poll::PollFlags::POLLIN)];
        nix::poll::poll(&mut waits, 1000u16).unwrap();
    }
}

//! What every step from the tree to the Model may have to know: the host, what was defined so far, where to report.

use std::path::{Path, PathBuf};

use rustc_hash::{FxHashMap, FxHashSet};
use vrrpd_host::{Host, IprouteFolders};
use vrrpd_model::config::VrrpScript;
use vrrpd_model::config::virtual_server::RealServer;
use vrrpd_model::units::{Family, IfName, Weight};

use super::fault::Fault;
use super::problem::Problems;
use super::text::{Lines, Position};

/// What every keyword may have to know.
pub(crate) struct Context<'c> {
    /// What is read.
    pub(crate) lines: &'c Lines,
    pub(crate) problems: &'c mut Problems,
    pub(crate) host: &'c dyn Host,
    /// The block in which a keyword belongs, for one that stands elsewhere.
    pub(crate) home: fn(&str) -> Option<&'static str>,
    /// By what the nodes of a cluster know this one (`-i`).
    pub(crate) config_id: &'c str,
    /// `-P`: virtual servers are none of our business.
    pub(crate) vrrp_only: bool,
    /// `dynamic_interfaces` was given.
    pub(crate) dynamic_interfaces: bool,
    /// The network namespace cannot be entered, at which `keepalived -t` ends with status 0.
    pub(crate) elsewhere: bool,
    /// An interface is missing, at which keepalived stops before it looks at scripts.
    pub(crate) interface_missing: bool,
    /// The `vrrp_script` blocks read so far; the first of a name counts.
    pub(crate) scripts: FxHashMap<String, KnownScript>,
    /// Other things that must be defined before they are used.
    pub(crate) defined: Defined,
}

/// What the blocks before a line define.
#[derive(Debug, Default)]
pub(crate) struct Defined {
    /// `track_file` blocks, each with its weight.
    pub(crate) files: FxHashMap<String, KnownScript>,
    /// `vrrp_track_process` blocks, each with its weight.
    pub(crate) processes: FxHashMap<String, KnownScript>,
    /// `bfd_instance` blocks, those too that are left out: what they lack is found when they are complete.
    pub(crate) bfd_instances: FxHashMap<String, KnownBfd>,
    pub(crate) track_groups: FxHashMap<String, Position>,
    /// Interfaces that are in a `garp_group`.
    pub(crate) grouped_interfaces: FxHashMap<IfName, Position>,
    /// Deleted interfaces that have already been reported.
    vanished_interfaces: FxHashSet<IfName>,
    /// Names that `use_vmac` and `use_ipvlan` give.
    pub(crate) own_interfaces: FxHashSet<IfName>,
    /// That of the main file, from which relative folders are looked up.
    pub(crate) folder: PathBuf,
    /// `iproute_etc_dir` and `iproute_usr_dir`.
    pub(crate) iproute: IprouteFolders,
    /// `default_interface`.
    pub(crate) default_interface: Option<IfName>,
    /// What the next rule without a preference gets.
    pub(crate) rule_preferences: RulePreferences,
    /// Real servers without a problem, by the number of their block's text.
    pub(crate) real_servers: FxHashMap<u32, RealServer>,
    /// Where those of the Model stand, and the place that each had at the last reading if it is still the same.
    pub(crate) virtual_servers: Vec<(Position, Option<u32>)>,
}

impl Defined {
    /// Nothing yet, for a main file in this folder.
    pub(crate) fn in_folder(folder: &Path) -> Self {
        Self { folder: folder.to_owned(), ..Self::default() }
    }
}

/// What a line of a `track_*` block takes over from what it names.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct KnownScript {
    pub(crate) weight: Weight,
    pub(crate) reverse: bool,
}

/// What other blocks may know of a `bfd_instance`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct KnownBfd {
    /// What a `track_bfd` takes over from it.
    pub(crate) weight: KnownScript,
    /// Whether a `track_bfd` may name it.
    pub(crate) for_vrrp: bool,
    /// Whether a `BFD_CHECK` may name it.
    pub(crate) for_checkers: bool,
}

impl KnownScript {
    pub(crate) fn of(script: &VrrpScript) -> Self {
        Self { weight: script.weight, reverse: script.reverse }
    }
}

impl Context<'_> {
    /// The number that iproute2's lists, where `global_defs` says that they are, give this name.
    pub(crate) fn number_of(&self, file: &'static str, name: &str) -> Option<u32> {
        self.host.number_of(&self.defined.iproute, file, name)
    }

    /// Whether the configuration may name this interface: it exists, existed earlier, or may be created later.
    pub(crate) fn accepts_interface(&mut self, name: &IfName, place: Position) -> bool {
        self.dynamic_interfaces || self.host.link(name).is_some() || self.accepts_vanished(name, place)
    }

    /// Whether an interface that does not exist was there earlier in the daemon's lifetime; warns once if so.
    pub(crate) fn accepts_vanished(&mut self, name: &IfName, place: Position) -> bool {
        let has_vanished = self.host.had_link(name);
        if has_vanished && self.defined.vanished_interfaces.insert(name.clone()) {
            let what = format!("{name} no longer exists; settings that use it take effect when it returns");
            self.problems.add(place, Fault::Remark { keyword: "interface", what });
        }
        has_vanished
    }

    /// Reports an interface that the configuration may not name.
    pub(crate) fn check_interface(&mut self, name: &IfName, place: Position) {
        if !self.accepts_interface(name, place) {
            self.interface_missing = true;
            self.problems.add(place, Fault::NoInterface { name: name.to_string(), ends: true });
        }
    }
}

/// What rules without a preference get: one less each time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RulePreferences {
    v4: u32,
    v6: u32,
}

impl Default for RulePreferences {
    fn default() -> Self {
        const FIRST: u32 = 16_384;
        Self { v4: FIRST, v6: FIRST }
    }
}

impl RulePreferences {
    /// For the next rule of this family.
    pub(crate) fn next(&mut self, family: Family) -> u32 {
        let of_family = match family {
            Family::V4 => &mut self.v4,
            Family::V6 => &mut self.v6,
        };
        let next = *of_family;
        *of_family = next.saturating_sub(1);
        next
    }
}

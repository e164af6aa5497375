//! State shared by all parsing and validation steps: the host, the definitions so far, and the problem list.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use rustc_hash::{FxHashMap, FxHashSet};
use vrrpd_host::{Host, IprouteDirs};
use vrrpd_model::config::UnmonitoredUnit;
use vrrpd_model::config::virtual_server::RealServer;
use vrrpd_model::units::{Family, IfName, Weight};

use super::enforcement::Enforcement;
use super::omitted_scripts::OmittedScripts;
use super::problem_kind::ProblemKind;
use super::problems::Problems;
use super::text::{Lines, Position};

/// The state that keyword parsers and validators share.
pub(crate) struct Context<'c> {
    /// The preprocessed lines of the configuration.
    pub(crate) lines: &'c Lines,
    pub(crate) problems: &'c mut Problems,
    pub(crate) host: &'c dyn Host,
    /// Looks up the block in which a keyword is valid, for reporting a misplaced keyword.
    pub(crate) block_of_keyword: fn(&str) -> Option<&'static str>,
    /// This node's name (`-i`).
    pub(crate) config_id: &'c str,
    /// Whether to ignore virtual servers and run only VRRP (`-P`).
    pub(crate) vrrp_only: bool,
    /// `dynamic_interfaces` is set, so configured interfaces need not exist.
    pub(crate) dynamic_interfaces: bool,
    /// Whether entering the configured network namespace failed. `keepalived -t` exits with status 0 in that case.
    pub(crate) namespace_unavailable: bool,
    /// Whether a configured interface is missing on this host. keepalived then exits before it validates any script.
    pub(crate) interface_missing: bool,
    /// The `vrrp_script` blocks read so far. The first block of each name is used.
    pub(crate) scripts: FxHashMap<String, TrackDefaults>,
    /// The definitions parsed so far that later lines of the configuration may refer to, except `vrrp_script` blocks.
    pub(crate) defined: Defined,
}

/// The objects that the configuration has defined up to the current line.
#[derive(Debug, Default)]
pub(crate) struct Defined {
    /// The default weight of each `track_file` block, by name.
    pub(crate) files: FxHashMap<String, TrackDefaults>,
    /// The default weight of each `vrrp_track_process` block, by name.
    pub(crate) processes: FxHashMap<String, TrackDefaults>,
    /// The position of the name of each `vrrp_script`, `vrrp_track_process` and `track_file`, by keyword and name.
    pub(crate) check_names: FxHashMap<(&'static str, String), Position>,
    pub(crate) omitted_scripts: OmittedScripts,
    /// The command lines of the `vrrp_script` blocks that contain shell syntax.
    pub(crate) shell_commands: FxHashSet<Vec<String>>,
    /// The lines of scripts that a warning has already named, as `FILE:LINE`.
    pub(crate) reported_script_lines: FxHashSet<String>,
    /// The `bfd_instance` blocks by name, including invalid ones that will not be in the model.
    pub(crate) bfd_instances: FxHashMap<String, BfdProperties>,
    pub(crate) bfd_positions: FxHashMap<String, Position>,
    /// The `systemd:` services whose failure their unit would not show, by service name.
    pub(crate) unmonitored_units: BTreeMap<String, UnmonitoredUnit>,
    pub(crate) track_groups: FxHashMap<String, Position>,
    /// Interfaces that are in a `garp_group`.
    pub(crate) grouped_interfaces: FxHashMap<IfName, Position>,
    /// Deleted interfaces that have already been reported.
    vanished_interfaces: FxHashSet<IfName>,
    /// Interface names set by `use_vmac` and `use_ipvlan`.
    pub(crate) own_interfaces: FxHashSet<IfName>,
    /// Directory of the main configuration file, against which relative paths are resolved.
    pub(crate) directory: PathBuf,
    /// Directories of the iproute2 name databases (`iproute_etc_dir`, `iproute_usr_dir`).
    pub(crate) iproute: IprouteDirs,
    /// `default_interface`: the interface of static addresses that have no `dev`.
    pub(crate) default_interface: Option<IfName>,
    /// The default preference of the next routing rule.
    pub(crate) rule_preferences: RulePreferences,
    /// Cache of real servers that parsed without problems. The key is an ID that all `real_server` blocks
    /// with identical body text share.
    pub(crate) real_servers: FxHashMap<u32, RealServer>,
}

impl Defined {
    /// Creates the parser's empty record of defined objects. `directory` is that of the main configuration file.
    pub(crate) fn in_directory(directory: &Path) -> Self {
        Self { directory: directory.to_owned(), ..Self::default() }
    }
}

/// The default weight that a `track_*` entry inherits from the block that it names.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct TrackDefaults {
    pub(crate) weight: Weight,
    pub(crate) reverse: bool,
}

/// The properties of a `bfd_instance` that other blocks depend on.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BfdProperties {
    /// The default weight of `track_bfd` entries.
    pub(crate) weight: TrackDefaults,
    /// Whether a `track_bfd` entry may refer to this BFD session.
    pub(crate) for_vrrp: bool,
    /// Whether a `BFD_CHECK` may refer to this BFD session.
    pub(crate) for_checkers: bool,
}

impl Defined {
    /// Returns where the block with the keyword `kind` and this name is defined, if other blocks can refer to it.
    pub(crate) fn position_of(&self, kind: &'static str, name: &str) -> Option<Position> {
        match kind {
            "bfd_instance" => self.bfd_positions.get(name),
            "track_group" => self.track_groups.get(name),
            _ => self.check_names.get(&(kind, name.to_owned())),
        }
        .copied()
    }
}

impl Context<'_> {
    /// Reports a keyword whose value is changed or ignored.
    pub(crate) fn adjusted(&mut self, position: Position, keyword: &'static str, what: impl Into<String>) {
        self.problems.add(position, ProblemKind::Adjusted { keyword, what: what.into() });
    }

    /// Like [`Self::adjusted`], with [`Enforcement::WarnOnly`].
    pub(crate) fn adjusted_with_warning(
        &mut self,
        position: Position,
        keyword: &'static str,
        what: impl Into<String>,
    ) {
        self.adjusted_with(Enforcement::WarnOnly, position, keyword, what);
    }

    /// Like [`Self::adjusted`], with [`Enforcement::RejectsReload`].
    pub(crate) fn adjusted_rejecting_reload(
        &mut self,
        position: Position,
        keyword: &'static str,
        what: impl Into<String>,
    ) {
        self.adjusted_with(Enforcement::RejectsReload, position, keyword, what);
    }

    /// Like [`Self::adjusted`], with any [`Enforcement`]. The configuration test (`-t`) fails regardless, as keepalived's does.
    pub(crate) fn adjusted_with(
        &mut self,
        enforcement: Enforcement,
        position: Position,
        keyword: &'static str,
        what: impl Into<String>,
    ) {
        let problem = ProblemKind::Adjusted { keyword, what: what.into() };
        self.problems.add_with_enforcement(position, problem, None, enforcement);
    }

    /// Reports a warning about a keyword that does not make the configuration test (`-t`) fail.
    pub(crate) fn warn(&mut self, position: Position, keyword: &'static str, what: impl Into<String>) {
        self.problems.add(position, ProblemKind::Remark { keyword, what: what.into() });
    }

    /// Whether the configuration may name this interface: it exists, existed earlier, or may be created later.
    pub(crate) fn accepts_interface(&mut self, name: &IfName, position: Position) -> bool {
        self.dynamic_interfaces || self.host.link(name).is_some() || self.accepts_vanished(name, position)
    }

    /// Whether a missing interface existed earlier while the daemon was running. If so, a warning is reported
    /// once per interface.
    pub(crate) fn accepts_vanished(&mut self, name: &IfName, position: Position) -> bool {
        let has_vanished = self.host.had_link(name);
        if has_vanished && self.defined.vanished_interfaces.insert(name.clone()) {
            let what = format!("{name} no longer exists; settings that use it take effect when it returns");
            self.warn(position, "interface", what);
        }
        has_vanished
    }

    /// Reports an error if a configured interface does not exist and is not allowed to be missing.
    pub(crate) fn check_interface(&mut self, name: &IfName, position: Position) {
        if !self.accepts_interface(name, position) {
            self.interface_missing = true;
            self.problems.add(position, ProblemKind::NoInterface { name: name.to_string(), ends: true });
        }
    }
}

/// The default preferences of routing rules, which count down separately for each family.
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
    /// Allocates the default preference for the next routing rule of `family`. The values count down.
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

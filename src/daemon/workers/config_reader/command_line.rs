//! The command-line options that affect how the configuration is read, or that override it.

use std::ffi::OsString;
use std::path::Path;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use vrrpd_config::{Level, Request};
use vrrpd_model::config::{Balancing, GlobalDefs, Model};

use crate::cli::{ConfigOptions, Options, ProgramName};

/// The `vrrp_startup_delay` of `--clean-up`. It outlasts the shutdown, so that no instance becomes MASTER meanwhile.
const CLEAN_UP_DELAY: Duration = Duration::from_secs(24 * 60 * 60);

/// The command-line [`Options`] that are sent to the child process that reads the configuration. The child cannot
/// derive them itself: the working directory (for a relative `-f`) and the host name may have changed since startup.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct CommandLine {
    is_named_keepalived: bool,
    file: OsString,
    config: ConfigOptions,
}

impl CommandLine {
    pub(super) fn of(options: &Options) -> Self {
        Self {
            is_named_keepalived: options.name == ProgramName::Keepalived,
            file: options.file.clone().into(),
            config: options.config.clone(),
        }
    }

    /// Returns the global settings that result from `options` alone, without a configuration file.
    pub(crate) fn global_defs(options: &Options) -> GlobalDefs {
        Self::of(options).apply_overrides(Model::default()).global
    }

    pub(super) fn is_named_keepalived(&self) -> bool {
        self.is_named_keepalived
    }

    pub(super) fn file(&self) -> &Path {
        Path::new(&self.file)
    }

    pub(super) fn request(&self) -> Request<'_> {
        self.config.request(self.file(), Level::Host)
    }

    /// Applies the options that override the configuration.
    pub(super) fn apply_overrides(&self, mut model: Model) -> Model {
        let place = &mut model.global.place;
        place.net_namespace = self.config.namespace.clone().or(place.net_namespace.take());
        if self.config.snmp {
            model.global.snmp.show_everything();
        }
        let socket = &mut model.global.snmp.socket;
        *socket = self.config.snmp_socket.clone().or(socket.take());
        model.global.process.keep_at_stop = self.config.keep_at_stop;
        model.global.process.keep_table = self.config.keep_ipvs;
        model.global.process.runs_checker |= self.config.all_processes;
        if self.config.clean_up {
            model.global.startup_delay = CLEAN_UP_DELAY;
        }
        if self.config.vrrp_only {
            remove_lvs(&mut model.global);
        }
        if self.config.without_vrrp { remove_vrrp(model) } else { model }
    }
}

/// Implements `-P` (VRRP only): removes the global settings that belong to a checker-only daemon, which may
/// read the same file.
fn remove_lvs(global: &mut GlobalDefs) {
    // A sync daemon that follows an instance is run by the daemon that runs the instance.
    let sync_daemon = global.balancing.sync_daemon.take().filter(|daemon| daemon.instance.is_some());
    global.balancing = Balancing { sync_daemon, ..Balancing::default() };
    global.fifos.retain(|fifo| !fifo.virtual_servers_only);
    global.snmp.checkers = false;
    global.process.runs_checker = false;
}

/// Implements `-C` (checker only): removes the blocks and global settings that belong to a VRRP-only daemon,
/// which may read the same file.
fn remove_vrrp(model: Model) -> Model {
    let mut global = model.global;
    global.balancing.sync_daemon.take_if(|daemon| daemon.instance.is_some());
    global.fifos.retain(|fifo| !fifo.instances_only);
    global.snmp.vrrp = false;
    global.snmp.rfc_v2 = false;
    global.snmp.rfc_v3 = false;
    global.message_bus.enabled = false;
    global.process.without_vrrp = true;
    Model {
        global,
        // `FILE_CHECK` refers to `track_file` blocks.
        track_files: model.track_files,
        bfd_instances: model.bfd_instances,
        bfd_interfaces: model.bfd_interfaces,
        virtual_server_groups: model.virtual_server_groups,
        virtual_servers: model.virtual_servers,
        ..Model::default()
    }
}

#[cfg(test)]
mod tests {
    use vrrpd_config::read;

    use super::*;
    use crate::cli::parse;

    const SHARED: &str = "global_defs {\nlvs_flush\nlvs_sync_daemon eth0 inst V\nenable_dbus\nenable_snmp_vrrp\n\
        enable_snmp_checker\nvrrp_notify_fifo /vrrp\nlvs_notify_fifo /lvs\n}\ntrack_file weight {\nfile /run/weight\n}\n\
        vrrp_instance V {\ninterface eth0\nvirtual_router_id 1\nvirtual_ipaddress {\n192.0.2.1\n}\n}\n";

    fn model(option: &str) -> Model {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), SHARED).unwrap();
        let options = parse(ProgramName::Vrrpd, [OsString::from(option)]).unwrap().options;
        CommandLine::of(&options).apply_overrides(read(&Request::offline(file.path())).for_start().unwrap())
    }

    #[test]
    fn each_global_setting_belongs_to_either_the_vrrp_daemon_or_the_checker_daemon() {
        for (option, is_vrrp, fifo) in [("-P", true, "/vrrp"), ("-C", false, "/lvs")] {
            let Model { global, track_files, .. } = model(option);
            let of_vrrp =
                [global.balancing.sync_daemon.is_some(), global.message_bus.enabled, global.snmp.vrrp];
            assert_eq!(of_vrrp, [is_vrrp; 3], "{option}");
            assert_eq!([global.balancing.flush_at_start, global.snmp.checkers], [!is_vrrp; 2], "{option}");
            assert_eq!(global.fifos.iter().map(|fifo| &fifo.path).collect::<Vec<_>>(), [fifo]);
            assert_eq!(track_files.len(), 1, "{option}");
        }
    }
}

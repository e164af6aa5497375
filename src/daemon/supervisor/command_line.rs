//! What of the command line matters to a configuration: how it is read, and what counts more than the file.

use std::ffi::OsString;
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::cli::Options;
use crate::config::model::{GlobalDefs, Model};
use crate::config::{Level, Request};

/// Those [`Options`], for the process that reads. It could not find them all again: the daemon may have left the folder that `-f`
/// is relative to, and the name of the host may have changed.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(in crate::daemon) struct CommandLine {
    file: OsString,
    config_id: String,
    strict_includes: bool,
    vrrp_only: bool,
    without_vrrp: bool,
    namespace: Option<String>,
    snmp: bool,
    snmp_socket: Option<String>,
    keep_at_stop: bool,
    keep_ipvs: bool,
}

impl CommandLine {
    pub(super) fn of(options: &Options) -> Self {
        Self {
            file: options.file.clone().into(),
            config_id: options.config_id.clone(),
            strict_includes: options.strict_includes,
            vrrp_only: options.vrrp_only,
            without_vrrp: options.without_vrrp,
            namespace: options.namespace.clone(),
            snmp: options.snmp,
            snmp_socket: options.snmp_socket.clone(),
            keep_at_stop: options.keep_at_stop,
            keep_ipvs: options.keep_ipvs,
        }
    }

    /// What these options say of a daemon without any file.
    pub(in crate::daemon) fn alone(options: &Options) -> GlobalDefs {
        Self::of(options).overrule(Model::default()).global
    }

    pub(super) fn file(&self) -> &Path {
        Path::new(&self.file)
    }

    pub(super) fn request(&self) -> Request<'_> {
        Request {
            file: self.file(),
            config_id: &self.config_id,
            strict_includes: self.strict_includes,
            level: Level::Host,
            vrrp_only: self.vrrp_only,
            namespace: self.namespace.as_deref(),
        }
    }

    /// It counts more than the file.
    pub(super) fn overrule(&self, mut model: Model) -> Model {
        let place = &mut model.global.place;
        place.net_namespace = self.namespace.clone().or(place.net_namespace.take());
        if self.snmp {
            model.global.snmp.show_everything();
        }
        let socket = &mut model.global.snmp.socket;
        *socket = self.snmp_socket.clone().or(socket.take());
        model.global.process.keep_at_stop = self.keep_at_stop;
        model.global.process.keep_table = self.keep_ipvs;
        if self.without_vrrp {
            let Model { global, bfd_instances, virtual_server_groups, virtual_servers, .. } = model;
            return Model {
                global,
                bfd_instances,
                virtual_server_groups,
                virtual_servers,
                ..Model::default()
            };
        }
        model
    }
}

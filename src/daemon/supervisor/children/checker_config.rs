//! The part of the configuration that concerns a checker process that manages IPVS.

use vrrpd_model::config::{FirewallMarks, GlobalDefs, Model};

use crate::daemon::ipc::vrrp::{WorkerConfig, select_fifos};
use crate::daemon::process::packed::Packed;

/// Whether this configuration needs a checker process that manages IPVS.
pub(super) fn is_needed(config: &WorkerConfig) -> bool {
    let GlobalDefs { balancing, process, .. } = config.model.global();
    let follows_instance = balancing.sync_daemon.as_ref().is_some_and(|daemon| daemon.instance.is_some());
    process.runs_checker || !config.virtual_servers.is_empty() || follows_instance
}

/// Extracts the part of the configuration that the checker process uses.
pub(super) fn checker_part(config: &WorkerConfig, marks: &FirewallMarks) -> Packed<WorkerConfig> {
    let full = config.model.without_servers();
    let mut part = Model { global: full.global.clone(), ..Model::default() };
    part.virtual_server_groups.clone_from(&full.virtual_server_groups);
    part.track_files.clone_from(&full.track_files);
    part.global.balancing.marks = marks.clone();
    let vips = full.instances.iter().flat_map(|instance| instance.all_addresses());
    part.global.balancing.instance_vips = vips.map(|vip| vip.prefix.address()).collect();
    let fifos = select_fifos(&full.global, &config.fifos, |fifo| !fifo.instances_only);
    let part = WorkerConfig::from_model(part, config.permissions.clone(), fifos, config.confinement);
    Packed::of(&WorkerConfig { virtual_servers: config.virtual_servers.clone(), ..part })
}

#[cfg(test)]
mod tests {
    use vrrpd_config::{Request, read};

    use super::*;

    #[test]
    fn the_checker_process_does_not_write_to_the_vrrp_fifo() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("k.conf");
        let part = |servers: &str| {
            let text = format!(
                "global_defs {{\nnotify_fifo /a\nvrrp_notify_fifo /b\nlvs_notify_fifo /c\n}}\n{servers}"
            );
            std::fs::write(&file, text).unwrap();
            let model = read(&Request::offline(&file)).for_start().unwrap();
            let fifos = model.global.fifos.iter().map(|fifo| fifo.path.clone()).collect();
            let (marks, permissions) = Default::default();
            let config = WorkerConfig::from_model(model, permissions, fifos, Default::default());
            is_needed(&config).then(|| checker_part(&config, &marks))
        };
        assert!(part("").is_none(), "no checker process is needed");
        let server = "virtual_server 192.0.2.1 80 {\nlb_algo rr\nlb_kind NAT\nprotocol TCP\n\
                      real_server 192.0.2.2 80 {\nweight 1\n}\n}\n";
        assert_eq!(part(server).unwrap().unpack().fifos, ["/a", "/c"]);
    }
}

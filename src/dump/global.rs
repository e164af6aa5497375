//! The `Global definitions` section of the `.data` files. Defaults for instances are shown with each instance
//! instead.

use vrrpd_model::config::{DynamicInterfaces, Fifo, GlobalDefs, Mail, ProcessOptions};

use super::page::Page;
use super::values::{enabled, yes};

pub(super) fn write_global(page: &mut Page) {
    let global = &page.snapshot().model.global;
    page.section("Global definitions");
    let line = |name: &Option<String>, other: &str| name.clone().unwrap_or_else(|| other.to_owned());
    page.object("Network namespace", line(&global.place.net_namespace, "(default)"));
    let ipvs = line(&global.place.net_namespace_ipvs, "(main namespace)");
    page.object("Network namespace ipvs", ipvs);
    page.optional_object("Instance name", &global.place.instance);
    page.optional_object("Parent process name", &global.process.name);
    page.optional_object("VRRP process name", &global.process.worker_name);
    page.optional_object("Router ID", &global.router_id);
    write_mail(page, &global.mail);
    page.top_level_if(global.dumps.use_instance, "Use instance name in data dumps");
    page.object("Dynamic interfaces", global.dynamic_interfaces != DynamicInterfaces::Off);
    if global.dynamic_interfaces != DynamicInterfaces::Off {
        let may_change = global.dynamic_interfaces == DynamicInterfaces::AllowChanges;
        page.object("Allow interface changes", may_change);
    }
    if !global.mail.faults {
        page.object("Send emails for fault transitions", "off");
    }
    page.object("Disable local IGMP", yes(global.place.disable_local_igmp));
    for fifo in global.fifos.iter().filter(|fifo| !fifo.virtual_servers_only) {
        write_fifo(page, "VRRP", fifo);
    }
    page.object("FIFO write vrrp states on reload", global.fifo_states_on_reload);
    if page.snapshot().model.instances.iter().any(|instance| instance.blocks_packets()) {
        page.object("nftables table name", &global.firewall.name);
        page.object("nftables base chain priority", global.firewall.priority);
    }
    page.top_level(format_args!(
        "nftables with{} counters",
        if global.firewall.counters { "" } else { "out" }
    ));
    write_process_options(page, &global.process);
    write_script_settings(page, global);
    write_dump_settings(page, global);
}

fn write_mail(page: &mut Page, mail: &Mail) {
    if let Some(server) = &mail.server {
        page.object("Smtp server", &server.host);
        page.object("Smtp server port", server.port);
    }
    page.optional_object("Smtp HELO name", &mail.helo_name);
    if mail.server.is_some() {
        page.object("Smtp server connection timeout", mail.timeout.as_secs());
    }
    page.optional_object("Email notification from", &mail.from);
    if !mail.recipients.is_empty() {
        page.top_level("Email notification to:");
        for recipient in &mail.recipients {
            page.note(recipient);
        }
    }
}

/// Writes a notify FIFO and its script. `owner` is `VRRP` or `LVS`.
pub(super) fn write_fifo(page: &mut Page, owner: &str, fifo: &Fifo) {
    let account = page.scripts().account(fifo.account.as_ref());
    page.object(&format!("{owner} notify fifo"), format_args!("{}, uid:gid {account}", fifo.path));
    if let Some(command) = fifo.reader.as_ref().and_then(|reader| page.scripts().command(reader)) {
        page.object(&format!("{owner} notify fifo script"), command);
    }
}

fn write_process_options(page: &mut Page, process: &ProcessOptions) {
    let delay = process.min_auto_priority_delay.unwrap_or(ProcessOptions::MIN_AUTO_PRIORITY_DELAY);
    page.object("Max auto priority", process.max_auto_priority.unwrap_or(0));
    page.object("Min auto priority delay", format_args!("{} usecs", delay.as_micros()));
    page.object("VRRP process priority", process.nice);
    page.object("VRRP don't swap", process.no_swap);
    page.object("VRRP realtime priority", process.rt_priority.unwrap_or(0));
    if !process.cpus.is_empty() {
        let cpus: Vec<String> = process.cpus.iter().map(ToString::to_string).collect();
        page.object("VRRP CPU Affinity", cpus.join(" "));
    }
    page.optional_object("VRRP realtime limit", &process.rlimit_rttime);
}

fn write_script_settings(page: &mut Page, global: &GlobalDefs) {
    // keepalived 2.4.3 lacks these two lines, so their defaults are omitted.
    page.top_level_if(global.supplementary_groups, "Set supplementary groups for all scripts");
    page.top_level_if(global.strict_script_exec, "Treat script exec failures as script failures");
    page.top_level(format_args!("Script security {}", enabled(global.script_security)));
    let account = page.scripts().account(None);
    page.top_level(format_args!("Default script uid:gid {account}"));
    page.optional_object("umask", &global.process.umask.map(|mask| format!("0{mask:o}")));
    if !global.startup_delay.is_zero() {
        page.object("vrrp_startup_delay", global.startup_delay.as_secs_f64());
    }
    page.top_level_if(global.log_unknown_vrids, "log_unknown_vrids");
}

fn write_dump_settings(page: &mut Page, global: &GlobalDefs) {
    let dumps = &global.dumps;
    page.top_level(format_args!("json_version {}", dumps.json_version.number()));
    for (what, path) in [("state", &dumps.state), ("stats", &dumps.stats), ("json", &dumps.json)] {
        if let Some(path) = path {
            page.top_level(format_args!("{what} dump file {path}"));
        }
    }
}

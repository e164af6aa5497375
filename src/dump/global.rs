//! The `Global definitions` section of the `.data` files. Defaults for instances are shown with each instance
//! instead.

use vrrpd_model::config::{DynamicInterfaces, Fifo, GlobalDefs, Mail, ProcessOptions};

use super::Data;
use super::values::yes;

impl Data<'_> {
    pub(super) fn global(&mut self) {
        let global = &self.snapshot.model.global;
        self.page.section("Global definitions");
        let line = |name: &Option<String>, other: &str| name.clone().unwrap_or_else(|| other.to_owned());
        self.page.object("Network namespace", line(&global.place.net_namespace, "(default)"));
        let ipvs = line(&global.place.net_namespace_ipvs, "(main namespace)");
        self.page.object("Network namespace ipvs", ipvs);
        self.page.objects("Instance name", &global.place.instance);
        self.page.objects("Parent process name", &global.process.name);
        self.page.objects("VRRP process name", &global.process.worker_name);
        self.page.objects("Router ID", &global.router_id);
        self.mail(&global.mail);
        self.page.remark_if(global.dumps.use_instance, "Use instance name in data dumps");
        self.page.object("Dynamic interfaces", global.dynamic_interfaces != DynamicInterfaces::Off);
        if global.dynamic_interfaces != DynamicInterfaces::Off {
            let may_change = global.dynamic_interfaces == DynamicInterfaces::AllowChanges;
            self.page.object("Allow interface changes", may_change);
        }
        if !global.mail.faults {
            self.page.object("Send emails for fault transitions", "off");
        }
        self.page.object("Disable local IGMP", yes(global.place.disable_local_igmp));
        global.fifos.iter().filter(|fifo| !fifo.virtual_servers_only).for_each(|fifo| self.fifo(fifo));
        self.page.object("FIFO write vrrp states on reload", global.fifo_states_on_reload);
        if self.snapshot.model.instances.iter().any(|instance| instance.blocks_packets()) {
            self.page.object("nftables table name", &global.firewall.name);
            self.page.object("nftables base chain priority", global.firewall.priority);
        }
        self.page.remark(format_args!(
            "nftables with{} counters",
            if global.firewall.counters { "" } else { "out" }
        ));
        self.process_options(&global.process);
        self.scripts_and_start(global);
        self.dumps(global);
    }

    fn mail(&mut self, mail: &Mail) {
        if let Some(server) = &mail.server {
            self.page.object("Smtp server", &server.host);
            self.page.object("Smtp server port", server.port);
        }
        self.page.objects("Smtp HELO name", &mail.helo_name);
        if mail.server.is_some() {
            self.page.object("Smtp server connection timeout", mail.timeout.as_secs());
        }
        self.page.objects("Email notification from", &mail.from);
        if !mail.recipients.is_empty() {
            self.page.remark("Email notification to:");
            mail.recipients.iter().for_each(|recipient| self.page.note(recipient));
        }
    }

    fn fifo(&mut self, fifo: &Fifo) {
        let account = self.account(fifo.account.as_ref());
        self.page.object("VRRP notify fifo", format_args!("{}, uid:gid {account}", fifo.path));
        if let Some(command) = fifo.reader.as_ref().and_then(|reader| self.command(reader)) {
            self.page.object("VRRP notify fifo script", command);
        }
    }

    fn process_options(&mut self, process: &ProcessOptions) {
        let delay = process.min_auto_priority_delay.unwrap_or(ProcessOptions::MIN_AUTO_PRIORITY_DELAY);
        self.page.object("Max auto priority", process.max_auto_priority.unwrap_or(0));
        self.page.object("Min auto priority delay", format_args!("{} usecs", delay.as_micros()));
        self.page.object("VRRP process priority", process.nice);
        self.page.object("VRRP don't swap", process.no_swap);
        self.page.object("VRRP realtime priority", process.rt_priority.unwrap_or(0));
        if !process.cpus.is_empty() {
            let cpus: Vec<String> = process.cpus.iter().map(ToString::to_string).collect();
            self.page.object("VRRP CPU Affinity", cpus.join(" "));
        }
        self.page.objects("VRRP realtime limit", &process.rlimit_rttime);
    }

    fn scripts_and_start(&mut self, global: &GlobalDefs) {
        let security = if global.script_security { "enabled" } else { "disabled" };
        self.page.remark(format_args!("Script security {security}"));
        let account = self.account(None);
        self.page.remark(format_args!("Default script uid:gid {account}"));
        self.page.objects("umask", &global.process.umask.map(|mask| format!("0{mask:o}")));
        if !global.startup_delay.is_zero() {
            self.page.object("vrrp_startup_delay", global.startup_delay.as_secs_f64());
        }
        self.page.remark_if(global.log_unknown_vrids, "log_unknown_vrids");
    }

    fn dumps(&mut self, global: &GlobalDefs) {
        let dumps = &global.dumps;
        self.page.remark(format_args!("json_version {}", dumps.json_version.number()));
        for (what, path) in [("state", &dumps.state), ("stats", &dumps.stats), ("json", &dumps.json)] {
            if let Some(path) = path { self.page.remark(format_args!("{what} dump file {path}")); }
        }
    }
}

//! Finds the differences from keepalived that concern this node, in its configuration, scripts and systemd units.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use vrrpd_config::{ConfigDiagnostic, Consequence, Level, Problem, Request, ScriptKind, Setting, lint, read};
use vrrpd_doctor::{Difference, FileFinding};
use vrrpd_host::script::{BadHeader, Operation};
use vrrpd_host::{Access, Host, ThisHost, competing_unit_link, keepalived_unit_settings};
use vrrpd_model::config::{Authentication, Command, Model, Transport};
use vrrpd_model::units::IfName;

/// The differences that concern this node.
#[derive(Default)]
pub(super) struct Differences {
    found: Vec<FileFinding>,
    prevents_start: bool,
}

impl Differences {
    /// Splits the differences into warnings and notes. `is_migrating` means that keepalived is running.
    pub(super) fn into_warnings_and_notes(self, is_migrating: bool) -> (Vec<FileFinding>, Vec<FileFinding>) {
        let Self { found, prevents_start } = self;
        let is_fault = |code| match code {
            vrrpd_doctor::Code::Migration(Difference::ConfigurationError) => prevents_start,
            vrrpd_doctor::Code::Migration(difference) => difference.outlasts_migration(),
            _ => false,
        };
        found.into_iter().partition(|one| is_migrating || is_fault(one.finding.code))
    }
}

/// Returns the differences, the most important first. If vrrpd `is_running` on this node, the
/// migration is over, and only lasting faults are reported.
pub(super) fn find(
    source: &Request<'_>,
    model: &Model,
    is_running: bool,
    is_named_keepalived: bool,
) -> Differences {
    let interfaces = model.instances.iter().filter_map(|instance| instance.interface.as_ref());
    let mut search = Search {
        model,
        host: ThisHost::default(),
        found: BTreeMap::new(),
        examined_interfaces: interfaces.map(IfName::as_str).collect(),
        interface_lines: Lines::default(),
        unusable_scripts: Lines::default(),
        prevents_start: false,
    };
    if let Some(namespace) = &model.global.place.net_namespace {
        search.host.enter(namespace);
    }
    for block in Setting::read_all(source).iter().filter(|block| is_used(block, model)) {
        search.block(block);
    }
    if !is_running {
        search.errors(source);
        search.units();
    }
    if let Some(link) = competing_unit_link() {
        let text = "vrrpd.service is enabled too, so a boot or a package update can switch between them";
        search.add(Difference::BothUnitsEnabled, (link.as_path(), 0), text);
    }
    let applies = |difference: Difference| {
        let concerns_name = matches!(difference, Difference::ScriptNamesKeepalived | Difference::UnitSetting);
        !(concerns_name && is_named_keepalived) && (!is_running || difference.outlasts_migration())
    };
    let found = search.found.into_iter().filter(|((difference, ..), _)| applies(*difference));
    let found = found.map(|((difference, file, line), text)| FileFinding::new(difference, file, line, &text));
    Differences { found: found.collect(), prevents_start: search.prevents_start }
}

fn is_used(block: &Setting, model: &Model) -> bool {
    match block.keyword() {
        "vrrp_script" => {
            let mut tracked = model.instances.iter().flat_map(|instance| &instance.track_scripts);
            tracked.any(|script| script.name == block.argument())
        }
        "vrrp_instance" | "vrrp_sync_group" => !model.instances.is_empty(),
        "virtual_server" => !model.virtual_servers.is_empty(),
        keyword => keyword == "global_defs",
    }
}

/// A set of configuration lines, by file.
#[derive(Default)]
struct Lines(BTreeMap<PathBuf, BTreeSet<u32>>);

impl Lines {
    fn insert(&mut self, setting: &Setting) {
        let (file, line) = setting.place();
        self.0.entry(file.to_owned()).or_default().insert(line);
    }

    fn contains(&self, problem: &Problem) -> bool {
        self.0.get(&*problem.file).is_some_and(|lines| lines.contains(&problem.line))
    }
}

struct Search<'a> {
    model: &'a Model,
    host: ThisHost,
    /// The text of each finding. A line that several instances share is reported once.
    found: BTreeMap<(Difference, PathBuf, u32), String>,
    /// The interfaces that the network checks cover.
    examined_interfaces: BTreeSet<&'a str>,
    /// The lines whose keyword or first argument is an examined interface, after parameter substitution.
    interface_lines: Lines,
    /// The lines at which `vrrpd -t` reports the programs that have a [`Difference::ScriptCannotRun`].
    unusable_scripts: Lines,
    /// Whether a [`Difference::ConfigurationError`] prevents the daemon from starting.
    prevents_start: bool,
}

impl Search<'_> {
    fn add(&mut self, difference: Difference, (file, line): (&Path, u32), text: impl Into<String>) {
        self.found.entry((difference, file.to_owned(), line)).or_insert_with(|| text.into());
    }

    fn block(&mut self, block: &Setting) {
        for setting in block.children() {
            if let Some((difference, text)) = self.of_keyword(block, setting) {
                self.add(difference, setting.place(), format!("`{}` {text}", setting.keyword()));
            }
            if let Some(command) = is_script(block, setting).then(|| setting.command()).flatten() {
                self.program(block, setting, &command);
                self.operations(setting, &command);
            }
            if self.is_examined(setting.keyword()) || self.is_examined(setting.argument()) {
                self.interface_lines.insert(setting);
            }
            self.block(setting);
        }
    }

    fn is_examined(&self, interface: &str) -> bool {
        self.examined_interfaces.contains(interface)
    }

    fn of_keyword(&self, block: &Setting, setting: &Setting) -> Option<(Difference, &'static str)> {
        let argument = setting.argument();
        Some(match (block.keyword(), setting.keyword()) {
            ("global_defs", "vrrp_iptables" | "vrrp_ipsets") => {
                (Difference::IptablesUnused, "has no effect, because vrrpd uses nftables")
            }
            ("global_defs", "notify_fifo" | "vrrp_notify_fifo") => {
                (Difference::FifoAlerts, "also gets ALERT lines")
            }
            ("global_defs", keyword) if keyword.starts_with("enable_snmp_") => {
                (Difference::SnmpReadOnly, "gives read-only SNMP access")
            }
            ("vrrp_instance", "unicast_src_ip" | "mcast_src_ip")
                if self.is_foreign_source(block, argument) =>
            {
                (
                    Difference::ForeignSource,
                    "is not an address of this host; if the interface has another address, vrrpd starts the instance, unlike keepalived 2.2, and it can become a second MASTER",
                )
            }
            ("global_defs", "vrrp_strict")
                if matches!(argument, "false" | "off" | "no") && self.has_password() =>
            {
                (
                    Difference::StrictModeOff,
                    "is on in keepalived 2.2 despite its argument, so such a node rejects the password that vrrpd sends",
                )
            }
            ("vrrp_script", keyword) if keyword == timeout_keyword(block) && is_below_a_second(argument) => (
                Difference::ShortScriptTime,
                "gives the check less than a second to finish, whereas keepalived 2.2 gives it one",
            ),
            ("vrrp_script", "init_fail") if self.has_weight(block.argument()) => (
                Difference::InitFail,
                "makes the check count as failed until it succeeds; keepalived ignores it",
            ),
            ("PING_CHECK", "bindto" | "bind_if" | "fwmark") => {
                (Difference::StricterServerCheck, "applies to the PING_CHECK; keepalived ignores it")
            }
            (_, "bindto") if self.may_lack_address(argument) => {
                (Difference::StricterServerCheck, "fails the check while this node does not have the address")
            }
            (_, "bind_if") if IfName::new(argument).is_some_and(|name| self.host.link(&name).is_none()) => {
                (Difference::StricterServerCheck, "fails the check while the interface is missing")
            }
            ("url", "regex") if argument.replace("[^", "").replace("\\^", "").contains('^') => (
                Difference::StricterServerCheck,
                "has `^`, which keepalived also matches in the middle of a response",
            ),
            ("url", "regex_no_match") => (
                Difference::StricterServerCheck,
                "also finds a pattern that is split across chunks or ends in `$`",
            ),
            _ => return None,
        })
    }

    /// Whether a unicast instance would take part in the election with the source address `text`, which the host lacks.
    fn is_foreign_source(&self, instance: &Setting, text: &str) -> bool {
        let Ok(source) = text.parse() else { return false };
        let Model { instances, statics, .. } = self.model;
        let Some(instance) = instances.iter().find(|one| one.name == instance.argument()) else {
            return false;
        };
        let is_static = statics.addresses.iter().any(|address| address.prefix.address() == source);

        matches!(instance.transport, Transport::Unicast(_))
            && instance.source == Some(source)
            && !instance.track_source
            && !is_static
            && self.host.own_addresses().is_some_and(|own| !own.contains(source))
    }

    fn has_password(&self) -> bool {
        let mut methods = self.model.instances.iter().map(|instance| &instance.authentication);
        methods.any(|method| matches!(method, Authentication::Pass(_) | Authentication::Ah(_)))
    }

    /// Whether any instance tracks the `vrrp_script` with a weight.
    fn has_weight(&self, name: &str) -> bool {
        let mut tracked = self.model.instances.iter().flat_map(|instance| &instance.track_scripts);
        tracked.any(|script| script.name == name && !script.weight.is_fault())
    }

    fn may_lack_address(&self, text: &str) -> bool {
        let Ok(address) = text.parse() else { return false };
        let mut vips = self.model.instances.iter().flat_map(|instance| instance.all_addresses());
        self.host.own_addresses().is_some_and(|own| !own.contains(address))
            || vips.any(|vip| vip.prefix.address() == address)
    }

    /// Reports whether a script runs differently.
    fn program(&mut self, block: &Setting, setting: &Setting, command: &Command) {
        let Some(program) = command.argv.first() else { return };
        let global = &self.model.global;
        let is_check = is_health_check(setting);
        let default_user = global.script_user.as_ref().map(|account| account.user.as_str());
        let user = named_user(block, setting, command).or(default_user);
        if self.host.may_run(user.map(|user| (user, None)), program, global.script_security).is_err() {
            return;
        }

        if let Some(scripts) = self.host.scripts()
            && let Some(header) = scripts.bad_header(program)
            && !matches!(header, BadHeader::Absent | BadHeader::ByteOrderMark)
        {
            self.unusable_scripts.insert(if block.keyword() == "vrrp_script" { block } else { setting });
            return self.add(Difference::ScriptCannotRun, setting.place(), format!("{program} {header}"));
        }

        // Unlike a redirection, these operators decide the result. The model's list excludes quoted ones.
        if let Some(operator) = command.argv.iter().find(|word| matches!(word.as_str(), "|" | "||" | "&&"))
            && is_check
            && self.model.formerly_ignored_checks.contains(block.argument())
        {
            let text = format!("the command after `{operator}` never runs, because the check has no shell");
            self.add(Difference::ScriptCannotRun, setting.place(), text);
        }

        if let Some(text) = self.describe_skipped_script(program, user, is_check) {
            self.add(Difference::ScriptStartsToRun, setting.place(), text);
        }
    }

    /// Describes a script that keepalived skips.
    fn describe_skipped_script(&self, program: &str, user: Option<&str>, is_check: bool) -> Option<String> {
        let skipped = self.host.skipped_by_keepalived(program, user)?;
        let effect = match (is_check, skipped.by_all_versions) {
            (true, true) => " and counts its failures after its first success",
            (true, false) => " and counts its failures from every start or restart",
            (false, _) => "",
        };
        Some(format!("vrrpd runs {program}{effect}, but {}", skipped.reason))
    }

    /// Reports the lines of a script that have another effect.
    fn operations(&mut self, setting: &Setting, command: &Command) {
        let Model { statics, virtual_servers, .. } = self.model;
        let restores_routes = statics.routes.iter().any(|route| !route.no_track)
            || statics.rules.iter().any(|rule| !rule.no_track);
        let kind = ScriptKind::of(setting.keyword());
        let may_cause_repetition =
            kind == Some(ScriptKind::StateChange) && !self.model.global.notify_wait.is_zero();
        for found in self.host.scripts().map(|scripts| scripts.occurrences(&command.argv)).unwrap_or_default()
        {
            let (difference, text) = match found.operation {
                Operation::NamesKeepalived => (
                    Difference::ScriptNamesKeepalived,
                    "stops or queries `keepalived` by name, which does not reach vrrpd",
                ),
                Operation::KillsProcess => {
                    (Difference::ProcessReplaced, "kills a process that is replaced without a failover")
                }
                Operation::RunsLong if may_cause_repetition => (
                    Difference::NotifyWaits,
                    "may run long, so the next notify script may wait for it and run twice",
                ),
                Operation::RunsLong if kind == Some(ScriptKind::Server) => (
                    Difference::NotifyWaits,
                    "may run long, and the server's next script waits up to 10 s for it, even with `notify_wait 0`",
                ),
                Operation::RemovesRoutes if restores_routes => (
                    Difference::ChangeReverted,
                    "removes routes or rules, and vrrpd restores its static ones",
                ),
                Operation::FlushesFirewall => {
                    (Difference::ChangeReverted, "flushes the firewall, and vrrpd restores its rules")
                }
                Operation::ChangesIpvs if !virtual_servers.is_empty() => {
                    (Difference::ChangeReverted, "changes the IPVS table, and vrrpd restores its entries")
                }
                Operation::RunsLong | Operation::RemovesRoutes | Operation::ChangesIpvs => continue,
            };
            let place = found.place.as_ref().map_or(setting.place(), |(file, line)| (file, *line));
            self.add(difference, place, format!("this command {text}"));
        }
    }

    /// Reports the errors of `vrrpd -t`.
    fn errors(&mut self, source: &Request<'_>) {
        let without_agents = Access { agents: false, namespaces: true };
        let (reading, _) = without_agents.restrict(|| read(&Request { level: Level::Host, ..*source }));
        for problem in &reading.problems {
            // The only remark about a whole file is that the main file is executable.
            let is_executable = problem.code == "remark" && problem.line == 0;
            if is_executable || problem.code == "line-too-long" {
                self.add(Difference::ConfigurationError, (&problem.file, problem.line), &problem.text);
            }
        }

        for diagnostic in reading.diagnostics().filter(ConfigDiagnostic::rejects_reload) {
            let problem = diagnostic.problem();
            if !self.is_left_out(problem)
                && let Some(lint) = lint::find(problem.code)
            {
                let text = error_text(diagnostic, lint.title);
                self.add(Difference::ConfigurationError, (&problem.file, problem.line), text);
                self.prevents_start |= matches!(problem.consequence, Consequence::EndsDaemon(_));
            }
        }
    }

    /// Whether an error of `vrrpd -t` may be spurious or has another finding.
    fn is_left_out(&self, problem: &Problem) -> bool {
        match problem.code {
            // The agents have not been queried.
            "takeover" => true,
            // A `startup_script` may create any interface.
            "no-interface" if self.model.global.process.startup.is_some() => true,
            "no-interface" => {
                self.interface_lines.contains(problem)
                    || marked_word(problem).is_some_and(|word| self.is_examined(word))
            }
            "script" => self.unusable_scripts.contains(problem),
            _ => false,
        }
    }

    fn units(&mut self) {
        for setting in keepalived_unit_settings() {
            let effect = if setting.is_reference {
                "refers to keepalived.service"
            } else {
                "does not apply to vrrpd.service"
            };
            self.add(
                Difference::UnitSetting,
                (&setting.file, setting.line),
                format!("`{}=` {effect}", setting.key),
            );
        }
    }
}

/// Returns the word of the configuration at which `problem` is located, such as the name after `dev`.
fn marked_word(problem: &Problem) -> Option<&str> {
    let excerpt = problem.excerpt.as_ref()?;
    excerpt.line.get(excerpt.span.clone())
}

/// Returns the message of a configuration error, or only its `title` if the message may quote a password.
fn error_text(diagnostic: ConfigDiagnostic<'_>, title: &str) -> String {
    if !diagnostic.is_hidden() {
        return diagnostic.public_message();
    }
    let problem = diagnostic.problem();
    match &problem.suggestion {
        Some(keyword) if problem.code == "unknown-keyword" => format!("{title} (did you mean `{keyword}`?)"),
        _ => title.to_owned(),
    }
}

/// Returns the keyword that limits the run time of a `vrrp_script`.
fn timeout_keyword(script: &Setting) -> &'static str {
    if script.child("timeout").is_some() { "timeout" } else { "interval" }
}

fn is_below_a_second(seconds: &str) -> bool {
    seconds.parse::<f64>().is_ok_and(|seconds| seconds > 0.0 && seconds < 1.0)
}

/// Whether `setting` has a command that both keepalived and vrrpd run.
fn is_script(block: &Setting, setting: &Setting) -> bool {
    match ScriptKind::of(setting.keyword()) {
        None | Some(ScriptKind::Extension) => false,
        Some(ScriptKind::Check) => {
            matches!(block.keyword(), "vrrp_script" | "MISC_CHECK") && block.child("probe").is_none()
        }
        Some(ScriptKind::Global) => block.keyword() == "global_defs",
        Some(ScriptKind::StateChange | ScriptKind::Stop | ScriptKind::Server) => true,
    }
}

fn is_health_check(setting: &Setting) -> bool {
    ScriptKind::of(setting.keyword()) == Some(ScriptKind::Check)
}

/// Returns the user that the script's own line or block names.
fn named_user<'a>(block: &'a Setting, setting: &Setting, command: &'a Command) -> Option<&'a str> {
    if is_health_check(setting) {
        return block.child("user").map(Setting::argument);
    }
    command.account.as_ref().map(|account| account.user.as_str())
}

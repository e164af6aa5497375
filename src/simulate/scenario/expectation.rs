//! Parses and evaluates the `--expect` options of a scenario: `one-owner`, `unserved<5s`, `unanswered<5s`,
//! `master=b@30.5s`, `traffic=10.0.0.5:80@30s`, `no-server<5s`.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use vrrpd_model::config::Model;
use vrrpd_model::text::nearest;

use super::balance::real_servers;
use super::error::ArgumentError;
use super::event::number_of;
use super::report::{Address, ExpectationResult, Report, Span};
use super::time::Time;

/// The VRRP states that `--expect` accepts.
const STATES: [&str; 3] = ["master", "backup", "fault"];

/// The accepted forms of `--expect`, for error messages.
const FORMS: &str = "one-owner, unserved<TIME, unanswered<TIME, master=NODE@TIME, traffic=ADDRESS:PORT@TIME or no-server<TIME";

/// A parsed `--expect` option.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Expectation {
    text: String,
    /// The instance that the expectation is about, or `None` for all instances.
    instance: Option<String>,
    what: Expected,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Expected {
    OneOwner,
    Unserved(Time),
    /// `unanswered<TIME`: the client of each VIP is unanswered for less than this in total.
    Unanswered(Time),
    State {
        state: String,
        node: usize,
        at: Time,
    },
    /// `traffic=ADDRESS:PORT@TIME`: the real server gets traffic at this time.
    Traffic {
        real: SocketAddr,
        at: Time,
    },
    /// `no-server<TIME`: a reachable virtual server never lacks real servers for this long.
    NoServer(Time),
}

impl Expectation {
    /// Parses an expectation for a scenario with these node names, configurations and length.
    pub(super) fn parse<'m>(
        argument: &str,
        nodes: &[String],
        models: impl Iterator<Item = &'m Model> + Clone,
        length: Time,
    ) -> Result<Self, ArgumentError> {
        let reals = real_servers(models.clone());
        let instances = instance_names(models);
        let parser = ConditionParser { nodes, instances: &instances, reals: &reals, length };

        let (instance, condition) = split_instance(argument, &instances);
        let what = parser.parse(condition)?;
        if matches!(what, Expected::State { .. }) && instance.is_none() && instances.len() > 1 {
            let example = format!("{}.{condition}", instances[0]);
            return Err(ArgumentError::AmbiguousInstance { count: instances.len(), example });
        }

        Ok(Self { text: argument.to_owned(), instance: instance.map(str::to_owned), what })
    }

    /// Evaluates the expectation against the results of a scenario.
    pub(super) fn evaluate(&self, report: &Report) -> ExpectationResult {
        match &self.what {
            Expected::OneOwner => self.evaluate_one_owner(report),
            Expected::Unserved(limit) => self.evaluate_unserved(report, *limit),
            Expected::Unanswered(limit) => self.evaluate_unanswered(report, *limit),
            Expected::Traffic { real, at } => self.evaluate_traffic(report, *real, *at),
            Expected::NoServer(limit) => self.evaluate_no_server(report, *limit),
            Expected::State { state, node, at } => {
                let found = self.state_at(report, *node, *at);
                self.result(found == state, format!("{} is {}", report.nodes[*node], found.to_uppercase()))
            }
        }
    }

    fn evaluate_one_owner(&self, report: &Report) -> ExpectationResult {
        let mut split_brains = Vec::new();
        for vip in self.selected_vips(report) {
            for span in vip.spans.iter().filter(|span| span.is_split_brain()) {
                split_brains.push(SplitBrain { vip: vip.address, span });
            }
        }

        let Some(SplitBrain { vip, span }) = split_brains.iter().max_by_key(|split| split.span.length())
        else {
            return self.result(true, "no split brain".to_owned());
        };
        let owners = span.owners.join(" and ");
        let found =
            format!("split brain: {owners} held {vip} for {}, starting at {}", span.length(), span.from);
        self.result(false, found)
    }

    fn evaluate_unserved(&self, report: &Report, limit: Time) -> ExpectationResult {
        // A VIP that no node ever held is worse than any outage.
        let worst =
            self.selected_vips(report).max_by_key(|vip| vip.longest_gap().unwrap_or(Time(Duration::MAX)));
        let Some(vip) = worst else {
            return self.result(false, "no VIP is configured".to_owned());
        };

        match vip.longest_gap() {
            Some(gap) => self.result(gap < limit, format!("the longest outage was {gap} ({})", vip.address)),
            None => self.result(false, format!("no node ever held {}", vip.address)),
        }
    }

    fn evaluate_unanswered(&self, report: &Report, limit: Time) -> ExpectationResult {
        // A client that was never answered is worse than any outage.
        let total = |vip: &Address| vip.client.unanswered().unwrap_or(Time(Duration::MAX));
        let Some(vip) = self.selected_vips(report).max_by_key(|vip| total(vip)) else {
            return self.result(false, "no VIP is configured".to_owned());
        };
        self.result(total(vip) < limit, format!("the client of {} {}", vip.address, vip.client.summary()))
    }

    fn evaluate_traffic(&self, report: &Report, real: SocketAddr, at: Time) -> ExpectationResult {
        let real = real.to_string();
        match report.virtual_servers.iter().find(|server| server.sends_traffic_to(&real, at)) {
            Some(server) => self.result(true, format!("{real} gets traffic from {}", server.name)),
            None => self.result(false, format!("{real} gets no traffic")),
        }
    }

    fn evaluate_no_server(&self, report: &Report, limit: Time) -> ExpectationResult {
        let worst = report.virtual_servers.iter().max_by_key(|server| server.longest_outage());
        if let Some(server) = worst
            && let Some(length) = server.longest_outage()
        {
            return self.result(length < limit, format!("{} had no real server for {length}", server.name));
        }
        self.result(true, "a real server was always available".to_owned())
    }

    /// Returns the state of the selected instance on `node` at the time `at`.
    fn state_at(&self, report: &Report, node: usize, at: Time) -> &'static str {
        for change in report.changes.iter().rev() {
            if change.node_number == node && self.selects(&change.instance) && change.at <= at {
                return change.state;
            }
        }
        "off"
    }

    fn selects(&self, instance: &str) -> bool {
        self.instance.as_deref().is_none_or(|selected| selected == instance)
    }

    fn selected_vips<'r>(&self, report: &'r Report) -> impl Iterator<Item = &'r Address> {
        report.addresses.iter().filter(|address| self.selects(&address.instance))
    }

    fn result(&self, met: bool, found: String) -> ExpectationResult {
        ExpectationResult { expected: self.text.clone(), met, found }
    }
}

/// A period during which several nodes held a VIP.
struct SplitBrain<'r> {
    vip: IpAddr,
    span: &'r Span,
}

/// Returns the names of the instances on all nodes, sorted and without duplicates.
fn instance_names<'m>(models: impl Iterator<Item = &'m Model>) -> Vec<&'m str> {
    let instances = models.flat_map(|model| &model.instances);
    let mut names: Vec<&str> = instances.map(|instance| instance.name.as_str()).collect();
    names.sort_unstable();
    names.dedup();
    names
}

/// Splits `[INSTANCE.]CONDITION` into its two parts.
fn split_instance<'a>(argument: &'a str, instances: &[&str]) -> (Option<&'a str>, &'a str) {
    // Instance names may contain dots, so the longest match wins.
    for (dot, _) in argument.rmatch_indices('.') {
        let name = &argument[..dot];
        if instances.contains(&name) {
            return (Some(name), &argument[dot + 1..]);
        }
    }
    (None, argument)
}

/// Parses the part of an `--expect` option after the instance name, and validates it against the scenario.
struct ConditionParser<'s> {
    nodes: &'s [String],
    instances: &'s [&'s str],
    reals: &'s BTreeSet<SocketAddr>,
    length: Time,
}

impl ConditionParser<'_> {
    fn parse(&self, condition: &str) -> Result<Expected, ArgumentError> {
        if condition == "one-owner" {
            return Ok(Expected::OneOwner);
        }
        if let Some(limit) = condition.strip_prefix("unserved<") {
            return Ok(Expected::Unserved(Time::parse(limit)?));
        }
        if let Some(limit) = condition.strip_prefix("unanswered<") {
            return Ok(Expected::Unanswered(Time::parse(limit)?));
        }
        if let Some(limit) = condition.strip_prefix("no-server<") {
            if self.reals.is_empty() {
                return Err(ArgumentError::NoVirtualServer);
            }
            return Ok(Expected::NoServer(Time::parse(limit)?));
        }

        match condition.split_once('=') {
            Some(("traffic", value)) => self.parse_traffic(value),
            Some((state, value)) if STATES.contains(&state) => self.parse_state(state, value),
            _ => Err(self.unknown_condition(condition)),
        }
    }

    fn parse_traffic(&self, value: &str) -> Result<Expected, ArgumentError> {
        const FORM: &str = "traffic=ADDRESS:PORT@TIME";
        let Some((real, at)) = value.rsplit_once('@') else { return Err(ArgumentError::syntax(FORM)) };
        let Ok(real) = real.parse() else { return Err(ArgumentError::syntax(FORM)) };
        let at = self.parse_time(at)?;

        if !self.reals.contains(&real) {
            return Err(ArgumentError::unknown_real_server(real, self.reals));
        }
        Ok(Expected::Traffic { real, at })
    }

    fn parse_state(&self, state: &str, value: &str) -> Result<Expected, ArgumentError> {
        let Some((node, at)) = value.rsplit_once('@') else {
            return Err(ArgumentError::Syntax(format!("{state}=NODE@TIME")));
        };
        let node = number_of(node, self.nodes)?;
        let at = self.parse_time(at)?;
        Ok(Expected::State { state: state.to_owned(), node, at })
    }

    fn parse_time(&self, text: &str) -> Result<Time, ArgumentError> {
        let at = Time::parse(text)?;
        if at > self.length { Err(ArgumentError::AfterEnd(self.length)) } else { Ok(at) }
    }

    fn unknown_condition(&self, condition: &str) -> ArgumentError {
        if let Some((name, _)) = condition.split_once('.')
            && let Some(suggestion) = nearest(name, self.instances.iter().copied())
        {
            return ArgumentError::MisspeltInstance(suggestion.to_owned());
        }
        ArgumentError::syntax(FORMS)
    }
}

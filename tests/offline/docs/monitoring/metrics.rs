//! Generates `docs/reference/metrics.md` from the metrics in `src/control/metrics`, and `metrics.md`.
//!
//! The source decides which metrics exist. Types and labels come from the exposition that the unit tests compare with
//! real output, and from the source for the metrics that it lacks.

use std::collections::{BTreeMap, BTreeSet};

use super::source::{self, Literal};
use super::template::{Template, spell_out};
use crate::docs::markdown::item;
use crate::docs::repository;

const DIRECTORY: &str = "src/control/metrics";

/// A metric in the recorded exposition.
#[derive(Default)]
struct Recorded {
    kind: String,
    help: String,
    labels: Vec<String>,
}

pub(crate) fn page() -> String {
    let mut page = Template::new(include_str!("metrics.md"));
    let recorded = recorded();
    let mut own = BTreeMap::new();
    let mut exported = BTreeSet::new();
    for file in
        repository::product_sources(DIRECTORY).into_iter().filter(|file| !file.ends_with("exposition.rs"))
    {
        let literals = source::literals(&file);
        let named = |prefix| literals.iter().filter(move |literal| literal.text.starts_with(prefix));
        exported.extend(named("keepalived_").map(|literal| literal.text.clone()));
        let mut documented = BTreeSet::new();
        let mut is_all_recorded = true;
        for literal in named("vrrpd_") {
            let (key, labels) = entry(&page, &literal.text);
            let kind = if let Some(metric) = recorded.get(&literal.text) {
                assert_eq!(labels, metric.labels, "the labels of {}", literal.text);
                metric.kind.as_str()
            } else {
                is_all_recorded = false;
                declared_kind(literal)
            };
            documented.extend(labels);
            own.insert(key, kind);
        }
        if !is_all_recorded {
            assert_eq!(documented, label_names(&literals), "the labels in {}", file.display());
        }
    }
    for (key, kind) in own {
        let name = key.split_once(' ').map_or(key.clone(), |(name, labels)| format!("{name}{{{labels}}}"));
        let kind = if kind == "gauge" { String::new() } else { format!(" ({kind})") };
        page.fill(&key, |meaning| item(&format!("`{name}`{kind}: {meaning}")));
    }
    let (counters, gauges): (Vec<_>, Vec<_>) =
        exported.iter().partition(|name| recorded[*name].kind == "counter");
    page.fill("counters", |_| exporter_counters(&counters, &recorded));
    let gauges: Vec<String> = gauges.iter().map(|name| exporter_gauge(name, &recorded[*name])).collect();
    page.fill("gauges", |_| gauges.join("\n"));
    page.finish()
}

/// Returns the key of a metric's entry in the template, which is `NAME` or `NAME LABEL,LABEL`, and its labels.
fn entry(page: &Template, name: &str) -> (String, Vec<String>) {
    let key = page.keys().into_iter().find(|key| key.split(' ').next() == Some(name));
    let key = key.unwrap_or_else(|| panic!("add `{{{{{name} LABELS}}}}` to the template"));
    let labels = key.split([' ', ',']).skip(1).map(str::to_owned).collect();
    (key, labels)
}

/// Returns the type of a metric from the function to which its name is passed.
fn declared_kind(name: &Literal) -> &'static str {
    let kind = ["gauge", "counter"].into_iter().find(|kind| name.before.ends_with(&format!("{kind}(")));
    kind.unwrap_or_else(|| panic!("the type of {} is unknown", name.text))
}

/// Returns the label names in a file, which start a tuple `("label", value)`. The buckets of a histogram add `le`.
fn label_names(literals: &[Literal]) -> BTreeSet<String> {
    let starts_tuple = |one: &&Literal| ["[(", ",("].iter().any(|start| one.before.ends_with(start));
    // The names of rejection reasons are paired with their counters in the same way.
    let labels = literals.iter().filter(starts_tuple).filter(|one| !one.after.starts_with(",counters."));
    labels.map(|one| one.text.clone()).filter(|label| label != "le").collect()
}

/// Returns a table in which the two exporters' names for the same counter share a row.
fn exporter_counters(names: &[&String], recorded: &BTreeMap<String, Recorded>) -> String {
    let mut rows = BTreeMap::<&str, [String; 2]>::new();
    for name in names {
        let Recorded { help, labels, .. } = &recorded[*name];
        let column = match labels.join(",").as_str() {
            "iname,intf,vrid" => 0,
            "name,intf,vrid,state" => 1,
            other => panic!("the template does not describe the labels {other} of {name}"),
        };
        let cell = &mut rows.entry(help).or_default()[column];
        assert!(cell.is_empty(), "{name} has the same help text as {cell}");
        *cell = format!("`{name}`");
    }

    let mut table = "| mehdy | gen2brain | Meaning |\n|--|--|--|".to_owned();
    for (help, [mehdy, gen2brain]) in rows {
        table += &format!("\n| {mehdy} | {gen2brain} | {} |", spell_out(help.trim_end_matches('.')));
    }
    table
}

fn exporter_gauge(name: &str, Recorded { help, labels, .. }: &Recorded) -> String {
    let labels = if labels.is_empty() { String::new() } else { format!("{{{}}}", labels.join(",")) };
    item(&format!("`{name}{labels}`: {}", spell_out(help)))
}

fn recorded() -> BTreeMap<String, Recorded> {
    let mut metrics = BTreeMap::<String, Recorded>::new();
    for line in repository::read(format!("{DIRECTORY}/render/expected.txt")).lines() {
        if let Some((name, help)) = line.strip_prefix("# HELP ").and_then(|rest| rest.split_once(' ')) {
            metrics.entry(name.to_owned()).or_default().help = help.to_owned();
        } else if let Some((name, kind)) = line.strip_prefix("# TYPE ").and_then(|rest| rest.split_once(' '))
        {
            metrics.entry(name.to_owned()).or_default().kind = kind.to_owned();
        } else if let Some((name, labels)) = line.split_once('{')
            && let Some(metric) = metrics.get_mut(name)
        {
            let names = labels.split("\",").filter_map(|label| label.split('=').next());
            metric.labels = names.map(str::to_owned).collect();
        }
    }
    metrics
}

#[test]
fn the_metric_reference_names_every_reason_for_rejecting_a_packet() {
    let page = include_str!("metrics.md");
    let literals = source::literals(format!("{DIRECTORY}/vrrpd.rs"));
    let reasons = literals.iter().filter(|one| one.after.starts_with(",counters."));
    let (_, sentence) = page.split_once("The reasons are").unwrap();
    let listed = sentence.split('.').next().unwrap().split('`').skip(1).step_by(2);
    assert_eq!(listed.collect::<Vec<_>>(), reasons.map(|one| &one.text).collect::<Vec<_>>());
}

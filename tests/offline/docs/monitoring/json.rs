//! Generates `docs/reference/json.md` from the routes and serde types of the HTTP API, and `json.md`.

use std::collections::BTreeSet;

use syn::{Fields, Item};

use super::schema::{self, Direction, Schema};
use super::source;
use super::template::Template;
use crate::docs::markdown::item;

const TEMPLATE: &str = include_str!("json.md");

/// The structs without their own section: a subset of the status, and the body of a command.
const WITHOUT_SECTION: [&str; 2] = ["Unavailable", "RealServerCommand"];

/// Returns the page without the fields of the objects, which only the manual page has.
pub(crate) fn page() -> String {
    let complete = complete_page();
    let (before, rest) = complete.split_once("## Objects of").unwrap();
    let (objects, after) = rest.split_once("## Commands\n").unwrap();

    let mut text =
        format!("{before}`man vrrpd-json` lists the fields of each object.\n\n## Commands\n{after}");
    for title in objects.lines().filter_map(|line| line.strip_prefix("### ")) {
        let anchor = title.to_lowercase().replace(' ', "-");
        text = text.replace(&format!("[{title}](#{anchor})"), title);
    }
    text
}

pub(crate) fn complete_page() -> String {
    let mut page = Template::new(TEMPLATE);
    let mut schema = Schema::read();
    for name in schema.structs.keys().filter(|name| !WITHOUT_SECTION.contains(&name.as_str())) {
        schema.titles.insert(name.clone(), page.prose(name).to_owned());
    }
    for name in schema.titles.keys() {
        let fields = schema.list(&schema.structs[name], Direction::Reply);
        page.fill(name, |title| format!("### {title}\n\n{fields}"));
    }
    for route in routes() {
        page.fill(&format!("route {route}"), item);
    }
    page.list("error", source::api_codes("ErrorCode"));
    page.fill("commands", |_| commands(&schema));
    page.finish()
}

/// Returns the names of the variants of `Route`.
fn routes() -> Vec<String> {
    let variants = source::items("src/control/server/routes.rs").into_iter().filter_map(|item| match item {
        Item::Enum(choice) if choice.ident == "Route" => Some(choice.variants),
        _ => None,
    });
    variants.flatten().map(|variant| variant.ident.to_string()).collect()
}

/// Returns a section for each command. A field that an earlier command has with the same meaning is only named.
fn commands(schema: &Schema) -> String {
    let mut described = BTreeSet::new();
    let mut sections = Vec::new();
    for (name, variant) in schema::variants(&schema.enums["ControlCommand"]) {
        let fields = match &variant.fields {
            Fields::Unnamed(body) => &schema.structs[&schema::split(&body.unnamed[0].ty).0],
            fields => fields,
        };
        let (mut items, repeated): (Vec<_>, Vec<_>) =
            schema.items(fields, Direction::Request).partition(|text| described.insert(text.clone()));
        if !repeated.is_empty() {
            let names: Vec<&str> = repeated.iter().filter_map(|text| text.split('`').nth(1)).collect();
            items.push(item(&format!("`{}`: As in the earlier commands for instances.", names.join("`, `"))));
        }
        let list = if items.is_empty() { "This command has no fields.".to_owned() } else { items.join("\n") };
        sections.push(format!("### POST /v1/{name}\n\n{list}"));
    }
    sections.join("\n\n")
}

#[test]
fn the_json_reference_names_every_path() {
    let literals = source::literals("src/control/server/routes.rs");
    let paths = literals.windows(2).filter(|pair| pair[0].text == "v1").map(|pair| &pair[1].text);
    let is_named =
        |path: &&String| ["`", "/"].iter().any(|end| TEMPLATE.contains(&format!("`/v1/{path}{end}")));
    let (named, missing): (Vec<_>, Vec<_>) = paths.partition(is_named);
    assert!(!named.is_empty() && missing.is_empty(), "missing: {missing:?}");
}

#[test]
fn the_json_reference_names_every_field_of_check_simulate_and_doctor() {
    let doctor = source::literals("src/cli/doctor/json.rs").into_iter();
    let doctor = doctor.filter(|one| one.after.starts_with(':')).map(|one| one.text).collect();
    for (command, fields) in [
        ("check", schema::field_names("src/cli/message/json.rs")),
        ("simulate", schema::field_names("src/simulate/scenario/report.rs")),
        ("simulate", schema::field_names("src/simulate/scenario/client.rs")),
        ("doctor", doctor),
    ] {
        let (_, rest) = TEMPLATE.split_once(&format!("## Output of vrrpd {command}\n")).unwrap();
        let section = rest.split("\n## ").next().unwrap();
        let (named, missing): (Vec<_>, Vec<_>) =
            fields.iter().partition(|field| section.contains(&format!("`{field}`")));
        assert!(!named.is_empty() && missing.is_empty(), "missing for {command}: {missing:?}");
    }
}

//! Describes the JSON form of the API's serde types, from their definitions and doc comments.

use std::collections::{BTreeMap, BTreeSet};

use syn::punctuated::Punctuated;
use syn::{Attribute, Field, Fields, GenericArgument, Item, ItemEnum, Meta, PathArguments, Token, Type};

use super::source;
use super::template::spell_out;
use crate::docs::markdown::item;
use crate::docs::repository;

/// The files outside `src/control/api` that define types of its fields.
const OTHER_FILES: [&str; 3] =
    ["src/proto/health/code.rs", "src/proto/engine/assess.rs", "src/proto/engine/commands/message.rs"];

/// The serde options that are handled below or do not change the JSON form. Any other one fails the test.
const KNOWN_OPTIONS: [&str; 9] = [
    "other",
    "default",
    "deny_unknown_fields",
    "deserialize_with",
    "flatten",
    "rename",
    "rename_all",
    "skip",
    "skip_serializing_if",
];

/// Whether an object is sent by the daemon or to it, which decides when a field is optional.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Direction {
    Reply,
    Request,
}

/// The serializable types of the API.
pub(super) struct Schema {
    pub(super) structs: BTreeMap<String, Fields>,
    pub(super) enums: BTreeMap<String, ItemEnum>,
    /// The values of each enum for a state.
    states: BTreeMap<String, Vec<String>>,
    /// The enums for codes and kinds, whose values have their own lists in the manual.
    codes: BTreeSet<String>,
    /// The heading of the section that describes each struct.
    pub(super) titles: BTreeMap<String, String>,
}

impl Schema {
    pub(super) fn read() -> Self {
        let mut schema = Self {
            structs: BTreeMap::new(),
            enums: BTreeMap::new(),
            states: source::open_enums("src/control/api/states.rs"),
            codes: source::open_enums("src/control/api/codes.rs").into_keys().collect(),
            titles: BTreeMap::new(),
        };
        for item in repository::product_sources("src/control/api").iter().flat_map(source::items) {
            match item {
                Item::Struct(one) if is_serializable(&one.attrs) => {
                    // Fails if the struct has an option that is not known.
                    options(&one.attrs);
                    schema.structs.insert(one.ident.to_string(), one.fields);
                }
                Item::Enum(one) => drop(schema.enums.insert(one.ident.to_string(), one)),
                _ => {}
            }
        }
        for item in OTHER_FILES.iter().flat_map(source::items) {
            if let Item::Enum(one) = item {
                schema.enums.insert(one.ident.to_string(), one);
            }
        }
        schema
    }

    /// Renders fields as a list.
    pub(super) fn list(&self, fields: &Fields, direction: Direction) -> String {
        self.items(fields, direction).collect::<Vec<_>>().join("\n")
    }

    /// Renders each field as a list item.
    pub(super) fn items(&self, fields: &Fields, direction: Direction) -> impl Iterator<Item = String> {
        serialized(fields).map(move |field| item(&self.field(field, direction)))
    }

    fn field(&self, field: &Field, direction: Direction) -> String {
        let options = options(&field.attrs);
        let (kind, _) = split(&field.ty);
        if options.contains_key("flatten") {
            let Some(choice) = self.enums.get(&kind) else {
                return format!("All fields of {}.", self.link(&kind));
            };
            let names = variants(choice).map(|(name, _)| format!("`{name}`"));
            return format!("{} (string): {}", either(names), summary(&field.attrs));
        }
        let name = json_name(field);
        let is_optional = match direction {
            Direction::Reply => options.contains_key("skip_serializing_if"),
            Direction::Request => options.contains_key("default"),
        };
        let mut text = self.describe(&field.ty);
        if is_optional {
            text += ", optional";
        } else if kind == "Option" {
            text += " or null";
        }
        let meaning = summary(&field.attrs);
        assert!(!meaning.is_empty(), "the JSON field `{name}` ({text}) needs a doc comment");
        format!("`{name}` ({text}): {meaning}")
    }

    fn describe(&self, kind: &Type) -> String {
        let (name, inner) = split(kind);
        match (name.as_str(), inner) {
            ("Option" | "Arc" | "Box", Some(inner)) => self.describe(inner),
            ("Vec", Some(inner)) => format!("array of {}", self.describe(inner)),
            ("String" | "IpAddr" | "SocketAddr" | "ProblemCode", _) => "string".to_owned(),
            _ if self.codes.contains(&name) => "string".to_owned(),
            _ if self.states.contains_key(&name) => {
                either(self.states[&name].iter().map(|state| format!("`\"{state}\"`")))
            }
            ("u8" | "u32" | "u64" | "usize" | "i32" | "i64", _) => "integer".to_owned(),
            ("f64", _) => "number".to_owned(),
            ("bool", _) => "boolean".to_owned(),
            ("Timestamp", _) => "time".to_owned(),
            _ => self.enums.get(&name).map_or_else(|| self.link(&name), |choice| self.alternatives(choice)),
        }
    }

    fn alternatives(&self, choice: &ItemEnum) -> String {
        either(variants(choice).map(|(name, variant)| match variant.fields.iter().next() {
            None => format!("`\"{name}\"`"),
            Some(field) => format!("`{{\"{name}\": {}}}`", self.describe(&field.ty)),
        }))
    }

    fn link(&self, name: &str) -> String {
        let title = self.titles.get(name).unwrap_or_else(|| panic!("the type {name} has no section"));
        format!("[{title}](#{})", title.to_lowercase().replace(' ', "-"))
    }
}

/// Returns the JSON names of the fields of all serializable structs in a file.
pub(super) fn field_names(file: &str) -> Vec<String> {
    let names = |item| match item {
        Item::Struct(one) if is_serializable(&one.attrs) => serialized(&one.fields).map(json_name).collect(),
        _ => Vec::new(),
    };
    source::items(file).into_iter().flat_map(names).collect()
}

fn serialized(fields: &Fields) -> impl Iterator<Item = &Field> {
    fields.iter().filter(|field| !options(&field.attrs).contains_key("skip"))
}

fn json_name(field: &Field) -> String {
    options(&field.attrs).remove("rename").unwrap_or_else(|| field.ident.as_ref().unwrap().to_string())
}

/// Iterates over the variants of an externally tagged enum, each with its name in JSON.
pub(super) fn variants(choice: &ItemEnum) -> impl Iterator<Item = (String, &syn::Variant)> {
    let case = options(&choice.attrs).remove("rename_all");
    choice.variants.iter().map(move |variant| {
        let name = variant.ident.to_string();
        assert!(
            case.is_some() && options(&variant.attrs).keys().all(|key| key == "other"),
            "cannot name {name}"
        );
        let mut words = name.clone();
        if case.as_deref() == Some("snake_case") {
            for (index, _) in name.rmatch_indices(char::is_uppercase).filter(|(index, _)| *index > 0) {
                words.insert(index, '_');
            }
        }
        (words.to_lowercase(), variant)
    })
}

/// Returns the first paragraph of a doc comment, in JSON's terms. Later paragraphs are for developers.
fn summary(attributes: &[Attribute]) -> String {
    let lines: Vec<String> = doc_lines(attributes).take_while(|line| !line.is_empty()).collect();
    spell_out(&lines.join(" ")).replace("`None`", "`null`")
}

/// Returns the name of a type and its first type argument.
pub(super) fn split(kind: &Type) -> (String, Option<&Type>) {
    let Type::Path(path) = kind else { panic!("a field's type is not a path") };
    let last = path.path.segments.last().unwrap();
    let PathArguments::AngleBracketed(arguments) = &last.arguments else {
        return (last.ident.to_string(), None);
    };
    let Some(GenericArgument::Type(inner)) = arguments.args.first() else { panic!("expected a type") };
    (last.ident.to_string(), Some(inner))
}

fn doc_lines(attributes: &[Attribute]) -> impl Iterator<Item = String> {
    let docs = attributes.iter().filter(|attribute| attribute.path().is_ident("doc"));
    docs.map(|doc| source::string(&doc.meta.require_name_value().unwrap().value).trim().to_owned())
}

/// Iterates over the arguments of all attributes called `name`.
fn arguments(attributes: &[Attribute], name: &str) -> impl Iterator<Item = Meta> {
    let named = attributes.iter().filter(move |attribute| attribute.path().is_ident(name));
    named.flat_map(|one| one.parse_args_with(Punctuated::<Meta, Token![,]>::parse_terminated).unwrap())
}

fn is_serializable(attributes: &[Attribute]) -> bool {
    arguments(attributes, "derive").any(|name| name.path().is_ident("Serialize"))
}

/// Returns the serde options with their values.
fn options(attributes: &[Attribute]) -> BTreeMap<String, String> {
    let option = |meta: Meta| {
        let name = meta.path().require_ident().unwrap().to_string();
        assert!(KNOWN_OPTIONS.contains(&name.as_str()), "the generator cannot handle #[serde({name})]");
        (name, meta.require_name_value().map(|pair| source::string(&pair.value)).unwrap_or_default())
    };
    arguments(attributes, "serde").map(option).collect()
}

/// Joins alternatives as in `a, b or c`.
fn either(alternatives: impl Iterator<Item = String>) -> String {
    let mut alternatives: Vec<String> = alternatives.collect();
    let last = alternatives.pop().unwrap();
    format!("{} or {last}", alternatives.join(", "))
}

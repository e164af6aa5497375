//! Checks that sibling modules do not import each other, directly or through others, at any depth of any crate.
//!
//! Cargo rules out cycles between crates. Test code, and imports between a module and its own children, do not count.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use syn::visit::{self, Visit};
use syn::{Attribute, Ident, ItemMod, ItemUse, UseTree, Visibility};

const CRATES: [&str; 10] = [
    "src",
    "src/model",
    "src/host",
    "src/config",
    "src/proto",
    "src/plan",
    "src/doctor",
    "src/sys",
    "src/control",
    "src/simulate",
];

/// The segments of a path, from the root of its crate.
type ItemPath = Vec<String>;

/// The modules of one crate, and the paths that they name.
struct Crate<'a> {
    /// Returns the source code of a module that has its own file.
    read: &'a dyn Fn(&[String]) -> String,
    /// The module that is being visited.
    current: ItemPath,
    references: BTreeMap<ItemPath, Vec<ItemPath>>,
    /// For each name that a `use` has brought into a module, the path that it stands for.
    aliases: BTreeMap<ItemPath, ItemPath>,
}

impl<'a> Crate<'a> {
    fn parse(read: &'a dyn Fn(&[String]) -> String) -> Self {
        let mut parsed =
            Self { read, current: Vec::new(), references: BTreeMap::new(), aliases: BTreeMap::new() };
        parsed.visit_current_file();
        parsed
    }

    fn visit_current_file(&mut self) {
        self.visit_file(&syn::parse_file(&(self.read)(&self.current)).unwrap());
    }

    /// Records a path as it is written in the current module, and returns it from the root. A path into another crate
    /// appears to be below the current module, where it does not count.
    fn record(&mut self, written: &[String]) -> ItemPath {
        let mut path = self.current.clone();
        for segment in written {
            match segment.as_str() {
                "crate" => path.clear(),
                "super" => drop(path.pop()),
                "self" => {}
                _ => path.push(segment.clone()),
            }
        }
        self.references.entry(self.current.clone()).or_default().push(path.clone());
        path
    }

    fn record_use(&mut self, prefix: &[String], tree: &UseTree) {
        match tree {
            UseTree::Path(step) => self.record_use(&joined(prefix, &step.ident), &step.tree),
            UseTree::Group(group) => {
                for tree in &group.items {
                    self.record_use(prefix, tree);
                }
            }
            UseTree::Glob(_) => drop(self.record(prefix)),
            UseTree::Name(leaf) => self.record_alias(&leaf.ident, &joined(prefix, &leaf.ident)),
            UseTree::Rename(leaf) => self.record_alias(&leaf.rename, &joined(prefix, &leaf.ident)),
        }
    }

    fn record_alias(&mut self, name: &Ident, written: &[String]) {
        let target = self.record(written);
        self.aliases.insert(joined(&self.current, name), target);
    }

    /// Follows re-exports, so that `super::Name` counts as an import of the sibling that defines `Name`.
    fn resolve(&self, path: &[String]) -> ItemPath {
        let is_module = |length: &usize| self.references.contains_key(&path[..*length]);
        let Some(item_end) = (1..=path.len()).find(|length| !is_module(length)) else { return path.to_vec() };
        match self.aliases.get(&path[..item_end]) {
            Some(target) if !target.starts_with(&path[..item_end]) => self.resolve(target),
            _ => path.to_vec(),
        }
    }

    /// Returns, for each module, the siblings that it or its descendants import.
    fn imported_siblings(&self) -> BTreeMap<ItemPath, BTreeSet<ItemPath>> {
        let mut imports: BTreeMap<ItemPath, BTreeSet<ItemPath>> = BTreeMap::new();
        for (module, paths) in &self.references {
            for path in paths {
                let target = self.resolve(path);
                let Some(depth) = module.iter().zip(&target).position(|(own, other)| own != other) else {
                    continue;
                };
                if self.references.contains_key(&target[..=depth]) {
                    imports.entry(module[..=depth].to_vec()).or_default().insert(target[..=depth].to_vec());
                }
            }
        }
        imports
    }

    /// Returns each import that is part of a cycle, as `a -> b`.
    fn cyclic_imports(&self) -> Vec<String> {
        let imports = self.imported_siblings();
        let mut cyclic = Vec::new();
        for (module, siblings) in &imports {
            for sibling in siblings.iter().filter(|sibling| reaches(&imports, sibling, module)) {
                cyclic.push(format!("{} -> {}", module.join("::"), sibling.join("::")));
            }
        }
        cyclic
    }
}

impl<'ast> Visit<'ast> for Crate<'_> {
    fn visit_item_mod(&mut self, module: &'ast ItemMod) {
        if is_only_for_tests(&module.attrs) {
            return;
        }

        self.current.push(module.ident.to_string());
        self.references.entry(self.current.clone()).or_default();
        match module.content {
            Some(_) => visit::visit_item_mod(self, module),
            None => self.visit_current_file(),
        }
        self.current.pop();
    }

    fn visit_item_use(&mut self, item: &'ast ItemUse) {
        if !is_only_for_tests(&item.attrs) {
            self.record_use(&[], &item.tree);
        }
    }

    fn visit_path(&mut self, path: &'ast syn::Path) {
        let written: ItemPath = path.segments.iter().map(|segment| segment.ident.to_string()).collect();
        if matches!(written[0].as_str(), "crate" | "super") {
            self.record(&written);
        }
        visit::visit_path(self, path);
    }

    /// `pub(in PATH)` imports nothing.
    fn visit_visibility(&mut self, _: &'ast Visibility) {}
}

fn joined(path: &[String], segment: &Ident) -> ItemPath {
    [path, &[segment.to_string()]].concat()
}

fn is_only_for_tests(attributes: &[Attribute]) -> bool {
    let mut lists = attributes.iter().filter_map(|attribute| attribute.meta.require_list().ok());
    lists.any(|list| list.path.is_ident("cfg") && list.tokens.to_string() == "test")
}

fn reaches(imports: &BTreeMap<ItemPath, BTreeSet<ItemPath>>, start: &ItemPath, goal: &ItemPath) -> bool {
    let (mut pending, mut seen) = (vec![start], BTreeSet::new());
    while let Some(module) = pending.pop() {
        if seen.insert(module) {
            pending.extend(imports.get(module).into_iter().flatten());
        }
    }
    seen.contains(goal)
}

fn read_module(root: &str, module: &[String]) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(root).join(module.join("/"));
    let own_file = if module.is_empty() { path.join("lib.rs") } else { path.with_extension("rs") };
    fs::read_to_string(own_file).or_else(|_| fs::read_to_string(path.join("mod.rs"))).unwrap()
}

#[test]
fn no_modules_import_each_other() {
    let mut cyclic = Vec::new();
    for root in CRATES {
        let read = |module: &[String]| read_module(root, module);
        let parsed = Crate::parse(&read);
        assert!(!parsed.imported_siblings().is_empty(), "no imports were found in {root}");
        cyclic.extend(parsed.cyclic_imports().into_iter().map(|import| format!("{root}: {import}")));
    }
    assert!(cyclic.is_empty(), "these imports form cycles:\n{}", cyclic.join("\n"));
}

#[test]
fn a_cycle_is_found_in_every_form_of_import() {
    let cases: &[(&str, &[&str])] = &[
        ("mod a { use crate::b::B; } mod b { use super::a::{self, A}; }", &["a -> b", "b -> a"]),
        ("mod a { mod x { use crate::b::*; } } mod b { fn f(_: crate::a::A) {} }", &["a -> b", "b -> a"]),
        ("pub use a::A; mod a { use crate::b::B; } mod b { use crate::A; }", &["a -> b", "b -> a"]),
        (
            "mod m { mod a { use super::b::B; } mod b { use super::c::C; } mod c { use crate::m::a::A; } }",
            &["m::a -> m::b", "m::b -> m::c", "m::c -> m::a"],
        ),
        (
            "mod a { use crate::b::B; } mod b { use std::fmt; #[cfg(test)] mod tests { use crate::a::A; } }",
            &[],
        ),
        ("mod a { use self::x::X; mod x { use super::A; } }", &[]),
    ];
    for (source, expected) in cases {
        assert_eq!(Crate::parse(&|_| (*source).to_owned()).cyclic_imports(), *expected, "{source}");
    }
}

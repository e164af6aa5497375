//! Checks the source tree: layering inside crates, head comments, placement of unsafe code, and references in the documentation.

use std::fs;
use std::path::{Path, PathBuf};

use vrrpd_proto::health::Code;

/// The modules of a crate, from the lowest layer to the highest. A module may import only modules that are listed before it.
/// The compiler enforces the layering between crates.
const LAYERS: &[(&str, &[&str])] = &[
    ("src/config", &["text", "source", "tree", "draft", "keyword", "validate"]),
    ("src/proto", &["packet", "bfd", "track", "vrrp", "notify", "balancer", "engine"]),
];

/// The crates that only compute, so that tests can run them without a host.
const CRATES_WITHOUT_IO: &[&str] = &["src/proto", "src/plan", "src/doctor"];

/// A longer file has more than one job. Split its type; do not compress its code.
const MAX_LINES: usize = 1300;

/// The only files that may contain unsafe code.
const UNSAFE_FILES: &[&str] = &[
    "src/sys/os.rs",
    "src/sys/process_settings.rs",
    "src/sys/kernel/sys.rs",
    "src/sys/checker/regex/raw.rs",
    "src/sys/checker/tls/vendored.rs",
    "src/sys/script/exec.rs",
    "src/sys/seccomp/filter/mod.rs",
    "src/sys/seccomp/filter/tests.rs",
    "src/sys/seccomp/filter/trap.rs",
];

/// A Rust source file, with its path relative to the workspace root.
struct Source {
    path: String,
    text: String,
}

impl Source {
    /// Returns the text with comment lines blanked.
    fn code(&self) -> String {
        let is_comment = |line: &str| line.trim_start().starts_with("//");
        self.text.lines().map(|line| format!("{}\n", if is_comment(line) { "" } else { line })).collect()
    }
}

#[test]
fn a_module_imports_no_higher_layer() {
    let sources = sources();
    let mut violations = Vec::new();
    for (root, layers) in LAYERS {
        for (index, layer) in layers.iter().enumerate() {
            let directory = format!("{root}/{layer}/");
            assert!(workspace().join(&directory).is_dir(), "{directory} does not exist");
            for source in sources.iter().filter(|source| source.path.starts_with(&directory)) {
                for (line, module) in modules_named_in(&source.code()) {
                    if layers[index + 1..].contains(&module.as_str()) {
                        violations.push(format!("{}:{line}: `{layer}` imports `{module}`", source.path));
                    }
                }
            }
        }
    }
    assert_none(&violations);
}

#[test]
fn the_crates_that_only_compute_do_no_io() {
    let sources = sources();
    let mut violations = Vec::new();
    for root in CRATES_WITHOUT_IO {
        let manifest = read(&format!("{root}/Cargo.toml"));
        for dependency in ["tokio", "nix", "libc", "socket2", "vrrpd-host", "vrrpd-sys"] {
            assert!(!manifest.contains(dependency), "{root}/Cargo.toml names {dependency}");
        }

        let directory = format!("{root}/");
        for source in sources.iter().filter(|source| source.path.starts_with(&directory)) {
            let code = source.code();
            for io in ["std::fs", "std::process", "std::thread", "Instant::now", "SystemTime::now"] {
                if code.contains(io) {
                    violations.push(format!("{}: {io}", source.path));
                }
            }
        }
    }
    assert_none(&violations);
}

#[test]
fn every_file_begins_with_a_head_comment() {
    let bare = sources().into_iter().filter(|source| !source.text.starts_with("//!"));
    assert_none(&bare.map(|source| source.path).collect::<Vec<_>>());
}

#[test]
fn no_file_is_too_long() {
    let too_long = sources().into_iter().filter(|source| source.text.lines().count() > MAX_LINES);
    assert_none(&too_long.map(|source| source.path).collect::<Vec<_>>());
}

#[test]
fn no_test_is_ignored_and_no_work_is_marked_as_unfinished() {
    // Split in two, so that this file does not match itself.
    let forbidden = [["#[", "ignore"], ["todo", "!("], ["unimplemented", "!("], ["FIX", "ME"], ["TO", "DO:"]]
        .map(|parts| parts.concat());
    let mut violations = Vec::new();
    for source in sources() {
        for (index, line) in source.text.lines().enumerate() {
            for marker in forbidden.iter().filter(|marker| line.contains(marker.as_str())) {
                violations.push(format!("{}:{}: {marker}", source.path, index + 1));
            }
        }
    }
    assert_none(&violations);
}

#[test]
fn unsafe_code_is_confined_and_every_block_is_justified() {
    for source in sources().iter().filter(|source| source.path != "tests/offline/tidy.rs") {
        let (path, code) = (source.path.as_str(), source.code());
        let is_unsafe = code.contains("unsafe ") || code.contains("allow(unsafe_code)");
        assert_eq!(is_unsafe, UNSAFE_FILES.contains(&path), "unsafe code in {path}");
        let (blocks, reasons) = (code.matches("unsafe {").count(), source.text.matches("// SAFETY:").count());
        assert!(reasons >= blocks, "{path}: {blocks} unsafe blocks, but {reasons} `// SAFETY:` comments");
    }
}

#[test]
fn unit_tests_are_in_a_module_named_tests_at_its_default_path() {
    let mut violations = Vec::new();
    for source in sources().iter().filter(|source| source.path.starts_with("src/")) {
        if source.path.ends_with("_tests.rs") || source.text.contains("#[path") {
            violations.push(source.path.clone());
        }
    }
    assert_none(&violations);
}

#[test]
fn every_test_that_the_documentation_names_exists() {
    let code: String = sources().into_iter().map(|source| source.text).collect();
    // Shorter names may be configuration keywords.
    let is_test = |name: &&str| {
        let is_snake_case = name.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_');
        is_snake_case && name.matches('_').count() >= 4
    };
    let mut missing = Vec::new();
    for page in ["requirements", "architecture", "stored-formats", "decisions"] {
        let text = read(&format!("docs/dev/{page}.md"));
        let names = quoted(&text).filter(is_test).filter(|name| !code.contains(name));
        missing.extend(names.map(|name| format!("docs/dev/{page}.md: {name}")));
    }
    assert_none(&missing);
}

#[test]
fn every_path_that_the_documentation_names_exists() {
    let is_path = |text: &&str| {
        let is_plain =
            text.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || "/._-".contains(c));
        is_plain && ["src/", "tests/", "examples/", "packaging/"].iter().any(|top| text.starts_with(top))
    };
    let mut missing = Vec::new();
    for page in files("docs", "md").into_iter().chain(["README.md".to_owned()]) {
        let text = read(&page);
        let paths = quoted(&text).filter(is_path).filter(|path| !workspace().join(path).exists());
        missing.extend(paths.map(|path| format!("{page}: {path}")));
    }
    assert_none(&missing);
}

#[test]
fn every_recipe_that_the_documentation_or_the_workflow_names_exists() {
    let (justfile, page) = (read(".justfile"), read("docs/dev/CONTRIBUTING.md"));
    let workflow = read(".github/workflows/ci.yml");
    let steps = workflow.lines().filter_map(|line| line.trim().strip_prefix("- run: "));
    let commands = quoted(&page).chain(steps).filter_map(|command| command.strip_prefix("just "));
    let matrix = workflow.lines().find_map(|line| line.trim().strip_prefix("recipe: [")).unwrap();
    let names = commands.filter_map(|arguments| arguments.split(' ').next()).filter(|name| *name != "${{");
    let exists = |name: &str| justfile.lines().any(|line| line.split([' ', ':']).next() == Some(name));
    let missing = names.chain(matrix.trim_end_matches(']').split(", ")).filter(|name| !exists(name));
    assert_none(&missing.map(str::to_owned).collect::<Vec<_>>());
}

/// cargo-nextest accepts a name that matches nothing, so a renamed test would silently leave the default tier.
#[test]
fn the_default_tier_has_an_existing_scenario_of_every_feature() {
    let configuration = read(".config/nextest.toml");
    let names = configuration.split("test(daemon::").skip(1).map(|rest| rest.split_once(')').unwrap().0);
    let names: Vec<&str> = names.collect();
    let mut missing = Vec::new();
    for name in &names {
        // The first segments are directories and a file, and the others are defined in that file.
        let (mut path, mut segments) = ("tests/system/daemon".to_owned(), name.split("::"));
        while !workspace().join(format!("{path}.rs")).exists() {
            path = format!("{path}/{}", segments.next().unwrap_or_else(|| panic!("no file has {name}")));
        }
        let text = read(&format!("{path}.rs"));
        missing.extend(segments.filter(|segment| !text.contains(segment)).map(|_| format!("no test {name}")));
    }
    for line in read("tests/system/daemon/mod.rs").lines() {
        if let Some(feature) = line.strip_suffix(';').and_then(|line| line.rsplit(' ').next())
            && !names.iter().any(|name| name.starts_with(feature))
        {
            missing.push(format!("no scenario of {feature}"));
        }
    }
    assert_none(&missing);
}

#[test]
fn every_problem_code_has_a_dashboard_title() {
    let dashboard = read("examples/monitoring/grafana-dashboard.json");
    let missing = Code::ALL.iter().filter(|code| !dashboard.contains(&format!("\"{code}\": {{")));
    assert_none(&missing.map(|code| format!("{code} is missing from the dashboard")).collect::<Vec<_>>());
}

#[track_caller]
fn assert_none(violations: &[String]) {
    assert!(violations.is_empty(), "\n{}", violations.join("\n"));
}

/// Returns the spans of Markdown text that are enclosed in backticks.
fn quoted(text: &str) -> impl Iterator<Item = &str> {
    text.split('`').skip(1).step_by(2)
}

/// Returns each `module` in `crate::module` and `crate::{module, ..}`, with its line number.
fn modules_named_in(code: &str) -> Vec<(usize, String)> {
    let mut modules = Vec::new();
    for (start, path) in code.match_indices("crate::") {
        let line = code[..start].matches('\n').count() + 1;
        let rest = &code[start + path.len()..];
        let names = rest.strip_prefix('{').map_or_else(|| first_name(rest).into_iter().collect(), top_names);
        modules.extend(names.into_iter().map(|name| (line, name)));
    }
    modules
}

/// Returns the first path segment of each top-level entry of a braced import list.
fn top_names(list: &str) -> Vec<String> {
    let (mut depth, mut names, mut at_start) = (0_u32, Vec::new(), true);
    for (index, letter) in list.char_indices() {
        match letter {
            '{' => depth += 1,
            '}' if depth == 0 => break,
            '}' => depth -= 1,
            ',' if depth == 0 => at_start = true,
            ' ' | '\n' => {}
            _ if at_start && depth == 0 => {
                names.extend(first_name(&list[index..]));
                at_start = false;
            }
            _ => {}
        }
    }
    names
}

fn first_name(text: &str) -> Option<String> {
    let name: String = text.chars().take_while(|letter| letter.is_alphanumeric() || *letter == '_').collect();
    (!name.is_empty()).then_some(name)
}

#[test]
fn names_are_found_in_every_form_of_use() {
    let cases: &[(&str, &[&str])] = &[
        ("use crate::units::Vrid;", &["units"]),
        ("use crate::{config::model::Model, units::{Vrid, Weight}, engine};", &["config", "units", "engine"]),
        ("fn f(a: crate::packet::Advert) -> crate::vrrp::State", &["packet", "vrrp"]),
        ("use crate::{\n    config::{a, b},\n    units,\n};", &["config", "units"]),
    ];
    for (code, expected) in cases {
        let found: Vec<String> = modules_named_in(code).into_iter().map(|(_, module)| module).collect();
        assert_eq!(found, *expected, "{code}");
    }
}

fn sources() -> Vec<Source> {
    let paths = ["src", "tests", "examples"].into_iter().flat_map(|directory| files(directory, "rs"));
    let sources: Vec<Source> = paths.map(|path| Source { text: read(&path), path }).collect();
    assert!(sources.len() > 20, "the source files were not found");
    sources
}

/// Returns the files below `directory` that have this extension, relative to the workspace root.
fn files(directory: &str, extension: &str) -> Vec<String> {
    let root = glob::Pattern::escape(workspace().to_str().unwrap());
    let paths = glob::glob(&format!("{root}/{directory}/**/*.{extension}")).unwrap();
    let relative = |path: PathBuf| path.strip_prefix(workspace()).unwrap().display().to_string();
    paths.map(|path| relative(path.unwrap())).collect()
}

fn read(path: &str) -> String {
    fs::read_to_string(workspace().join(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
}

fn workspace() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

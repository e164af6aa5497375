//! Replays the corpus of every fuzz target. `run.sh` searches for new inputs.
#![allow(clippy::unwrap_used, clippy::panic)]

mod json_mutation;
mod targets;

use std::fs;
use std::panic::catch_unwind;
use std::path::{Path, PathBuf};

fn seeds() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fuzz/seeds")
}

fn entries(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).unwrap_or_else(|error| panic!("{}: {error}", directory.display()));
    let mut paths: Vec<PathBuf> = entries.map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    paths
}

#[test]
fn every_corpus_has_a_target() {
    assert_eq!(entries(&seeds()), targets::ALL.map(|(name, _)| seeds().join(name)));
}

#[test]
fn every_target_passes_on_its_corpus() {
    targets::format_log_messages();
    let mut failed = Vec::new();
    for (name, run) in targets::ALL {
        let corpus = entries(&seeds().join(name));
        assert!(!corpus.is_empty(), "the target {name} has no corpus");
        for path in corpus {
            let input = fs::read(&path).unwrap();
            if catch_unwind(|| run(&input)).is_err() {
                failed.push(path);
            }
        }
    }
    assert!(failed.is_empty(), "these inputs cause a panic: {failed:#?}");
}

#[test]
fn a_mutation_changes_json_and_keeps_its_syntax_and_surroundings() {
    let (head, original) = (&b"HTTP/1.0 200 OK\r\n\r\n"[..], br#"{"a":[1,2],"b":{"c":"d"}}"#);
    let input = [head, original].concat();
    let mutants: Vec<_> = (0..200).filter_map(|seed| json_mutation::mutate(&input, seed)).collect();
    assert!(mutants.iter().filter(|mutant| **mutant != input).count() > 100);
    for mutant in mutants {
        serde_json::from_slice::<serde_json::Value>(mutant.strip_prefix(head).unwrap()).unwrap();
    }
}

//! Verifies the examples, ranges and defaults of the keyword entries with the configuration reader.

use vrrpd::config::{Reading, Severity};
use vrrpd_config::Class;

use super::assert_none;
use super::entry::{self, Entry, Unverified};
use super::scaffold::{check, enclose};

/// Reads a configuration that has `statement` and the context of `entry` in `block`.
fn read(entry: &Entry, block: &str, statement: &str) -> Reading {
    check(&enclose(block, &format!("{}\n{statement}", entry.context), &entry.root_context))
}

/// Fails with the first error of `reading`. Deprecated keywords are documented too, so their message is accepted.
fn accepted(statement: &str, reading: &Reading) -> Result<(), String> {
    let mut errors = reading
        .problems
        .iter()
        .filter(|problem| problem.severity == Severity::Error && problem.class() != Some(Class::Deprecated));
    let line = statement.trim().lines().next().unwrap_or_default();
    errors.next().map_or(Ok(()), |error| Err(format!("`{line}` is rejected: {}", error.text)))
}

/// Applies `verification` to every entry in each of its blocks. An entry for which `exemption` returns a reason must
/// fail, so that no exemption outlives its reason.
fn verify(exemption: fn(&Unverified) -> bool, verification: fn(&Entry, &str) -> Result<(), String>) {
    let mut failures = Vec::new();
    for entry in entry::load() {
        let failure = entry.blocks.iter().find_map(|block| Some((block, verification(&entry, block).err()?)));
        match (failure, exemption(&entry.unverified)) {
            (Some((block, failure)), false) => failures.push(format!("{entry}: {failure} (in {block})")),
            (None, true) => failures.push(format!("{entry}: `unverified` is not needed")),
            _ => {}
        }
    }
    assert_none(&failures);
}

#[test]
fn every_example_is_accepted() {
    verify(
        |unverified| unverified.example.is_some(),
        |entry, block| accepted(&entry.example, &read(entry, block, &entry.example)),
    );
}

/// Returns the example of `entry` with `value` in place of the keyword's first numeric argument.
fn with_value(entry: &Entry, value: &str) -> String {
    let line = entry.example.lines().find(|line| line.split_whitespace().any(|word| word == entry.name));
    let mut words: Vec<&str> = line.unwrap_or(&entry.name).split_whitespace().collect();
    match words.iter_mut().find(|word| word.parse::<f64>().is_ok()) {
        Some(number) => *number = value,
        None => words.push(value),
    }
    line.map_or_else(|| words.join(" "), |line| entry.example.replacen(line, &words.join(" "), 1))
}

/// Adds `step` to the last digit of the decimal number `value`.
fn beyond(value: &str, step: i128) -> Result<String, String> {
    let places = value.split_once('.').map_or(0, |(_, fraction)| fraction.len());
    let digits: i128 = value.replace('.', "").parse().map_err(|_| format!("{value} is not a number"))?;
    let number = digits + step;
    let mut text = format!("{:0width$}", number.abs(), width = places + 1);
    if places > 0 {
        text.insert(text.len() - places, '.');
    }
    Ok(if number < 0 { format!("-{text}") } else { text })
}

#[test]
fn every_range_is_the_one_that_the_reader_accepts() {
    verify(
        |unverified| unverified.range.is_some(),
        |entry, block| {
            for (end, step) in entry.range.iter().flatten().zip([-1, 1]) {
                let (inside, outside) = (with_value(entry, end), with_value(entry, &beyond(end, step)?));
                let at_end = read(entry, block, &inside);
                accepted(&inside, &at_end)?;
                let is_new = |code| at_end.problems.iter().all(|problem| problem.code != code);
                if !read(entry, block, &outside).problems.iter().any(|problem| is_new(problem.code)) {
                    return Err(format!("`{outside}` is not reported"));
                }
            }
            Ok(())
        },
    );
}

#[test]
fn every_literal_default_is_the_same_as_omitting_the_keyword() {
    verify(
        |unverified| unverified.default.is_some(),
        |entry, block| {
            let Some(default) = entry.literal_default() else { return Ok(()) };
            let statement = format!("{} {default}", entry.name);
            let explicit = read(entry, block, &statement);
            accepted(&statement, &explicit)?;
            // A keyword that never reaches the model would pass with any default.
            if entry.example.trim() != statement && read(entry, block, &entry.example).model == explicit.model
            {
                return Err(
                    "the example does not change the model, so the default cannot be verified".to_owned()
                );
            }
            let [with, without] = [explicit, read(entry, block, "")].map(|read| format!("{:#?}", read.model));
            match with.lines().zip(without.lines()).find(|(with, without)| with != without) {
                Some((with, without)) => {
                    Err(format!("`{statement}` gives `{}` instead of `{}`", with.trim(), without.trim()))
                }
                None => Ok(()),
            }
        },
    );
}

#[test]
fn at_most_one_entry_in_twenty_is_exempt_from_a_verification() {
    let entries = entry::load();
    let is_exempt = |Unverified { example, range, default }: &Unverified| {
        example.is_some() || range.is_some() || default.is_some()
    };
    let exempt: Vec<String> =
        entries.iter().filter(|entry| is_exempt(&entry.unverified)).map(Entry::to_string).collect();
    assert!(exempt.len() * 20 <= entries.len(), "too many exemptions:\n{}", exempt.join("\n"));
}

//! The loops `~SEQ`, `~SEQx` and `~LST`, which repeat one line for a series of values.

use std::collections::VecDeque;

use super::definition::{Definitions, identifier};
use crate::text::is_blank;

/// Maximum number of iterations of one loop.
const MAX_ROUNDS: u64 = 1_000_000;

/// A `~SEQ` or `~LST` loop: its variables and remaining values.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Loop {
    names: Vec<String>,
    rounds: Rounds,
}

/// The remaining values of a loop.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Rounds {
    Numbers { next: i64, step: i64, left: u64, hexadecimal: bool },
    Values(VecDeque<Vec<String>>),
}

/// Why a `~SEQ` or `~LST` loop is malformed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum LoopError {
    #[error("missing `)`")]
    Unclosed,
    #[error("missing variable name")]
    NoVariable,
    #[error("an argument is not a number")]
    Number,
    #[error("expected one to three numbers")]
    Count,
    #[error("the step does not lead from the start to the end")]
    Step,
    #[error("missing values")]
    NoValue,
    #[error("more values than variables")]
    TooManyValues,
    #[error("the loop has more than {MAX_ROUNDS} iterations")]
    TooManyRounds,
}

/// Parses a loop at the start of `line`, and returns it with the offset of the text to repeat. Returns `None`
/// if the line starts with no loop.
pub(super) fn parse(line: &str, definitions: &Definitions) -> Option<Result<(Loop, usize), LoopError>> {
    let (kind, rest) = line
        .strip_prefix('~')?
        .split_once('(')
        .filter(|(kind, _)| matches!(*kind, "SEQ" | "SEQx" | "LST"))?;
    let Some((arguments, text)) = rest.split_once(')') else { return Some(Err(LoopError::Unclosed)) };
    let text = text.trim_start_matches(is_blank);
    let made = match kind {
        "LST" => list(arguments, definitions),
        _ => numbers(arguments, definitions, kind == "SEQx"),
    };
    Some(made.map(|made| (made, line.len() - text.len())))
}

fn numbers(arguments: &str, definitions: &Definitions, hexadecimal: bool) -> Result<Loop, LoopError> {
    let mut words = arguments.split(',').map(|word| word.trim_matches(is_blank));
    let name = variable(words.next().unwrap_or_default())?;
    let numbers = words
        .map(|word| number(resolved(word, definitions)))
        .collect::<Option<Vec<i64>>>()
        .ok_or(LoopError::Number)?;
    let (start, step, end) = match numbers[..] {
        [end] if end < 0 => (-1, -1, end),
        [end] => (1, if end < 1 { -1 } else { 1 }, end),
        [start, end] => (start, if end < start { -1 } else { 1 }, end),
        [start, step, end] => (start, step, end),
        _ => return Err(LoopError::Count),
    };
    if hexadecimal && (start < 0 || end < 0) {
        return Err(LoopError::Number);
    }
    if step == 0 || (end - start).signum() == -step.signum() {
        return Err(LoopError::Step);
    }
    let left = (end - start).unsigned_abs() / step.unsigned_abs() + 1;
    if left > MAX_ROUNDS {
        return Err(LoopError::TooManyRounds);
    }
    Ok(Loop { names: vec![name], rounds: Rounds::Numbers { next: start, step, left, hexadecimal } })
}

/// Parses a number like `strtol` with base 0: `0x` is hexadecimal and a leading 0 is octal. Values are
/// limited to 32 bits so that sums cannot overflow.
fn number(word: &str) -> Option<i64> {
    let (negative, digits) = match word.strip_prefix('-') {
        Some(digits) => (true, digits),
        None => (false, word.strip_prefix('+').unwrap_or(word)),
    };
    let value = if let Some(digits) = digits.strip_prefix("0x").or_else(|| digits.strip_prefix("0X")) {
        i32::from_str_radix(digits, 16)
    } else if digits.len() > 1 && digits.starts_with('0') {
        i32::from_str_radix(digits, 8)
    } else {
        digits.parse()
    };
    let value = value.ok().filter(|value| *value >= 0).map(i64::from)?;
    Some(if negative { -value } else { value })
}

fn resolved<'a>(word: &'a str, definitions: &'a Definitions) -> &'a str {
    let name = word.strip_prefix('$').map(|name| name.trim_start_matches('{').trim_end_matches('}'));
    name.and_then(|name| definitions.single(name)).map_or(word, |value| value.trim_matches(is_blank))
}

fn variable(word: &str) -> Result<String, LoopError> {
    if identifier(word) == Some(word) { Ok(word.to_owned()) } else { Err(LoopError::NoVariable) }
}

fn list(arguments: &str, definitions: &Definitions) -> Result<Loop, LoopError> {
    let mut items = items(arguments).into_iter();
    let names =
        members(items.next().unwrap_or_default()).into_iter().map(variable).collect::<Result<Vec<_>, _>>()?;
    let rounds = items
        .map(|item| {
            let mut values: Vec<String> =
                members(item).into_iter().map(|word| resolved(word, definitions).to_owned()).collect();
            if values.len() > names.len() {
                return Err(LoopError::TooManyValues);
            }
            values.resize(names.len(), String::new());
            Ok(values)
        })
        .collect::<Result<VecDeque<_>, _>>()?;
    if rounds.is_empty() {
        return Err(LoopError::NoValue);
    }
    Ok(Loop { names, rounds: Rounds::Values(rounds) })
}

/// Splits an argument list at the commas outside braces.
fn items(arguments: &str) -> Vec<&str> {
    let mut depth = 0_usize;
    let is_separator = |character| {
        match character {
            '{' => depth += 1,
            '}' => depth = depth.saturating_sub(1),
            _ => {}
        }
        character == ',' && depth == 0
    };
    arguments.split(is_separator).map(|item| item.trim_matches(is_blank)).collect()
}

fn members(item: &str) -> Vec<&str> {
    match item.strip_prefix('{').and_then(|inner| inner.strip_suffix('}')) {
        Some(inner) => inner.split(',').map(|word| word.trim_matches(is_blank)).collect(),
        None => vec![item],
    }
}

/// Yields the variables and their values for each iteration.
impl Iterator for Loop {
    type Item = Vec<(String, String)>;

    fn next(&mut self) -> Option<Self::Item> {
        let values = match &mut self.rounds {
            Rounds::Values(rounds) => rounds.pop_front()?,
            Rounds::Numbers { next, step, left, hexadecimal } => {
                *left = left.checked_sub(1)?;
                let value = *next;
                *next += *step;
                vec![if *hexadecimal { format!("{value:x}") } else { value.to_string() }]
            }
        };
        Some(self.names.iter().cloned().zip(values).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn values(line: &str) -> Result<Vec<String>, LoopError> {
        let mut definitions = Definitions::default();
        definitions.set("N", vec!["3".into()]);
        definitions.set("L", vec!["x,y".into()]);
        let (rounds, _) = parse(line, &definitions).expect("a loop")?;
        Ok(rounds
            .map(|round| round.into_iter().map(|(_, value)| value).collect::<Vec<_>>().join("+"))
            .collect())
    }

    #[test]
    fn loops_count_as_keepalived_counts() {
        let cases = [
            ("~SEQ(i,3) x", "1 2 3"),
            ("~SEQ(i,-3) x", "-1 -2 -3"),
            ("~SEQ(i,1,3) x", "1 2 3"),
            ("~SEQ( i , 3 , 1 ) x", "3 2 1"),
            ("~SEQ(i,1,2,5) x", "1 3 5"),
            ("~SEQ(i,5,-2,1) x", "5 3 1"),
            ("~SEQ(i,2,2) x", "2"),
            ("~SEQ(i,0) x", "1 0"),
            ("~SEQ(i,$N) x", "1 2 3"),
            ("~SEQx(i,9,11) x", "9 a b"),
            ("~SEQ(i,010,011) x", "8 9"),
            ("~LST(i,a,b,c) x", "a b c"),
            ("~LST({i,j},{a,b},{c,d},e) x", "a+b c+d e+"),
            ("~LST(i,) x", ""),
            ("~LST(i,$L) x", "x,y"),
        ];
        for (line, want) in cases {
            assert_eq!(values(line).map(|values| values.join(" ")), Ok(want.to_owned()), "{line}");
        }
    }

    #[test]
    fn malformed_loops_are_rejected() {
        let cases = [
            ("~SEQ(i,1,0,3) x", LoopError::Step),
            ("~SEQ(i,1,-1,3) x", LoopError::Step),
            ("~SEQ(i,1,2,3,4) x", LoopError::Count),
            ("~SEQ(i,a) x", LoopError::Number),
            ("~SEQ(i,3 x", LoopError::Unclosed),
            ("~SEQ(,3) x", LoopError::NoVariable),
            ("~SEQx(i,-3) x", LoopError::Number),
            ("~SEQ(i,2000000000) x", LoopError::TooManyRounds),
            ("~LST({i,j},{a,b,c}) x", LoopError::TooManyValues),
            ("~LST(i) x", LoopError::NoValue),
        ];
        for (line, want) in cases {
            assert_eq!(values(line), Err(want), "{line}");
        }
        assert_eq!(parse("~FOO(i,3) x", &Definitions::default()), None);
    }
}

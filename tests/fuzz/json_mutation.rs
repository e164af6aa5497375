//! Mutates JSON without breaking its syntax. Most of libFuzzer's own mutations end in a syntax error, and so never reach
//! the code that uses the values.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use serde_json::{Deserializer, Map, Value};

const NUMBERS: [u64; 10] =
    [0, 1, 2, 255, 65_535, 999_999_999, u32::MAX as u64, 1 << 43, i64::MAX as u64, u64::MAX];
const TEXTS: [&str; 12] = [
    "",
    "0",
    "18446744073709551615",
    "\"><img>\x1b[2J\n\u{202e}",
    "éééééééééééééééééééééééééééééééééééééééé",
    "0000-01-01T00:00:00Z",
    "+262142-12-31T23:59:59Z",
    "192.0.2.1",
    "fe80::1",
    "master",
    "backup",
    "fault",
];

/// Changes one member of one JSON object anywhere in `input`. Returns `None` if it does not find one.
pub(crate) fn mutate(input: &[u8], seed: u32) -> Option<Vec<u8>> {
    let mut random = Random(seed.into());
    let starts: Vec<usize> = (0..input.len()).filter(|at| input[*at..].starts_with(b"{\"")).collect();
    let (before, rest) = input.split_at(*random.pick(&starts)?);
    let mut stream = Deserializer::from_slice(rest).into_iter::<Map<String, Value>>();
    let mut object = stream.next()?.ok()?;
    let keys: Vec<String> = object.keys().cloned().collect();
    let (key, other) = (random.pick(&keys)?, random.pick(&keys)?);
    match random.below(10) {
        0 => drop(object.remove(key)),
        1 => object[key] = object[other].clone(),
        _ => change(&mut object[key], &mut random),
    }
    Some([before, &serde_json::to_vec(&object).ok()?, &rest[stream.byte_offset()..]].concat())
}

fn change(value: &mut Value, random: &mut Random) {
    match value {
        Value::Bool(flag) => *flag = !*flag,
        Value::Null | Value::Number(_) => *value = NUMBERS[random.below(NUMBERS.len())].into(),
        Value::String(_) => *value = TEXTS[random.below(TEXTS.len())].into(),
        Value::Array(items) if !items.is_empty() => {
            let index = random.below(items.len());
            match random.below(3) {
                0 => drop(items.remove(index)),
                1 => items.push(items[index].clone()),
                _ => change(&mut items[index], random),
            }
        }
        Value::Array(_) | Value::Object(_) => *value = Value::Null,
    }
}

struct Random(u64);

impl Random {
    /// Returns a number below `limit`, or 0 if `limit` is 0.
    fn below(&mut self, limit: usize) -> usize {
        self.0 = BuildHasherDefault::<DefaultHasher>::default().hash_one(self.0);
        self.0 as usize % limit.max(1)
    }

    fn pick<'a, T>(&mut self, items: &'a [T]) -> Option<&'a T> {
        items.get(self.below(items.len()))
    }
}

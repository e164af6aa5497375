//! "Did you mean" suggestions, by case-insensitive edit distance.

/// Returns the entry of `names` that is closest to `word`, if it is close enough for `word` to be a typo of
/// it.
pub fn nearest<'n>(word: &str, names: impl IntoIterator<Item = &'n str>) -> Option<&'n str> {
    let max_distance = match word.chars().count() {
        0..=2 => return None,
        3..=5 => 1,
        6..=9 => 2,
        10..=64 => 3,
        _ => return None,
    };
    let word = word.to_lowercase();
    let candidates = names
        .into_iter()
        .map(|name| (distance(&word, &name.to_lowercase()), name))
        .filter(|(edits, _)| *edits <= max_distance);
    candidates.min_by_key(|(edits, _)| *edits).map(|(_, name)| name)
}

/// Edit distance from `a` to `b`, counting insertions, deletions, substitutions and adjacent transpositions.
fn distance(a: &str, b: &str) -> usize {
    let (a, b): (Vec<char>, Vec<char>) = (a.chars().collect(), b.chars().collect());
    let mut before: Vec<usize> = Vec::new();
    let mut row: Vec<usize> = (0..=b.len()).collect();
    for (i, &x) in a.iter().enumerate() {
        let mut next = vec![i + 1];
        for (j, &y) in b.iter().enumerate() {
            let mut cost = (row[j] + usize::from(x != y)).min(row[j + 1] + 1).min(next[j] + 1);
            if i > 0 && j > 0 && x == b[j - 1] && a[i - 1] == y {
                cost = cost.min(before[j - 1] + 1);
            }
            next.push(cost);
        }
        before = std::mem::replace(&mut row, next);
    }
    row.last().copied().unwrap_or(a.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggests_the_closest_name_for_a_typo() {
        let names = ["virtual_router_id", "virtual_ipaddress", "priority", "state", "preempt", "nopreempt"];
        let cases = [
            ("virtual_routerid", Some("virtual_router_id")),
            ("prioritiy", Some("priority")),
            ("pirority", Some("priority")),
            ("stat", Some("state")),
            ("PRIORITY", Some("priority")),
            ("Virtual_IPaddress", Some("virtual_ipaddress")),
            ("x", None),
            ("completely_else", None),
        ];
        for (word, want) in cases {
            assert_eq!(nearest(word, names), want, "{word}");
        }
    }
}

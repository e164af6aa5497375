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
    let mut best = None;
    let mut best_distance = max_distance + 1;
    for name in names {
        // This distance counts two swapped letters as one edit.
        let distance = strsim::osa_distance(&word, &name.to_lowercase());
        if distance < best_distance {
            best = Some(name);
            best_distance = distance;
        }
    }
    best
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

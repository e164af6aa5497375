//! Tests of Get and GetNext on the object tables.

use super::*;

const NONE: Resolver<'_> = &|_| None;

fn objects() -> Objects {
    let mut first = Table::new(&[1, 1]);
    first.row(&[0]).text(1, "version");
    let mut last = Table::new(&[1, 1]);
    last.row(&[0]).gauge(4, 7);
    let mut between = Table::new(&[1, 1, 3, 1]);
    for index in 1..=3 {
        between.row(&[index]).gauge(2, 10 * index).optional(3, (index == 2).then_some(Value::truth(true)));
    }
    Objects::new(vec![between, last, first])
}

#[test]
fn a_walk_visits_every_object_once_in_oid_order() {
    let objects = objects();
    let mut names: Vec<Oid> = Vec::new();
    let mut from = Vec::new();
    while let Some((name, value)) = objects.next(&from, false, NONE) {
        assert_eq!(objects.get(&name, NONE), Ok(value));
        assert_eq!(objects.next(&name, true, NONE).map(|(same, _)| same), Some(name.clone()));
        from.clone_from(&name);
        names.push(name);
    }
    assert!(names.is_sorted() && names.len() == 6, "{names:?}");
    assert_eq!(names[0], [1, 1, 1, 0]);
    assert_eq!(names[4], [1, 1, 3, 1, 3, 2], "only one row has this column");
}

#[test]
fn get_next_always_returns_a_greater_oid() {
    let objects = objects();
    let parts = [0, 1, 2, 3, 4, 5, 127, 128, 129, u32::MAX];
    let mut names = vec![vec![]];
    for _ in 0..5 {
        let longer: Vec<Oid> =
            names.iter().flat_map(|name| parts.map(|part| [&name[..], &[part]].concat())).collect();
        for name in &longer {
            if let Some((next, _)) = objects.next(name, false, NONE) {
                assert!(next > *name, "{next:?} after {name:?}");
            }
            drop(objects.get(name, NONE));
        }
        names = longer
            .into_iter()
            .filter(|name| name.starts_with(&[1]) && name.iter().all(|part| *part < 5))
            .collect();
    }
}

#[test]
fn rows_follow_if_index_changes() {
    let mut table = Table::new(&[1]);
    table.row_by_link("eth0", &[51]).text(2, "web");
    table.row_by_link("eth1", &[52]).text(2, "db");
    let mut objects = Objects::new(vec![table]);
    let numbers = |eth0, eth1| move |name: &str| if name == "eth0" { eth0 } else { eth1 };
    objects.update_if_indexes(numbers(7, 3));
    assert_eq!(objects.next(&[1], false, NONE), Some((vec![1, 2, 3, 52], "db".into())));
    objects.update_if_indexes(numbers(2, 3));
    assert_eq!(objects.next(&[1], false, NONE), Some((vec![1, 2, 2, 51], "web".into())));
}

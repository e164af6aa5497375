//! Compares the objects in keepalived's dump with the `Model`, using a table of fields for each kind of
//! object.

use std::fmt;

use vrrpd::config::model::Model;

use super::text::{Dump, Object};

/// The expected values of a field, or `None` if the dump must not have the field.
pub(super) type Expected = Option<Vec<String>>;

/// One field of keepalived's configuration dump, and how to derive its expected value from vrrpd's `Model`.
pub(super) struct Row<T> {
    /// The field's key in keepalived's dump.
    pub(super) key: &'static str,
    /// Derives the expected value from the `Model`.
    pub(super) ours: fn(&T, &Model) -> Expected,
}

/// Describes how to compare one kind of object in keepalived's dump with the `Model`, field by field.
pub(super) struct Table<T: 'static> {
    /// The name of this kind of object in keepalived's dump.
    pub(super) kind: &'static str,
    /// Returns an object's name in the dump.
    pub(super) name: fn(&T) -> &str,
    pub(super) rows: &'static [Row<T>],
    /// The key prefixes in keepalived's dump that are not compared, each with the reason: runtime state, or not in
    /// `Model`.
    pub(super) not_compared: &'static [(&'static str, &'static str)],
}

/// A field whose value differs between keepalived's dump and the `Model`.
#[derive(Debug)]
pub(super) struct Difference {
    pub(super) object: String,
    pub(super) key: String,
    pub(super) theirs: String,
    pub(super) ours: String,
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: `{}` is {} for keepalived, {} for us", self.object, self.key, self.theirs, self.ours)
    }
}

impl<T> Table<T> {
    /// Compares all objects of one kind in the dump with the `Model`. They must have the same names in the
    /// same order. Returns the number of compared fields.
    pub(super) fn compare(
        &self,
        dump: &Dump,
        model: &Model,
        ours: &[T],
        differences: &mut Vec<Difference>,
    ) -> usize {
        let theirs: Vec<&Object> = dump.of(self.kind).collect();
        let their_names: Vec<&str> = theirs.iter().map(|object| plain_name(&object.name)).collect();
        let our_names: Vec<&str> = ours.iter().map(|object| (self.name)(object)).collect();
        if their_names != our_names {
            differences.push(Difference {
                object: self.kind.to_owned(),
                key: "names".to_owned(),
                theirs: format!("{their_names:?}"),
                ours: format!("{our_names:?}"),
            });
            return 0;
        }
        theirs.iter().zip(ours).map(|(theirs, ours)| self.compare_one(theirs, ours, model, differences)).sum()
    }

    fn compare_one(
        &self,
        theirs: &Object,
        ours: &T,
        model: &Model,
        differences: &mut Vec<Difference>,
    ) -> usize {
        let object = format!("{} {}", self.kind, theirs.name);
        for row in self.rows {
            let (found, expected) = (theirs.values(row.key), (row.ours)(ours, model));
            if found.map(<[String]>::to_vec) != expected {
                differences.push(Difference {
                    object: object.clone(),
                    key: row.key.to_owned(),
                    theirs: shown(found),
                    ours: shown(expected.as_deref()),
                });
            }
        }
        // Report keys that are in neither list, so that no field escapes the comparison.
        let known = |key: &str| {
            let mut waived = self.not_compared.iter();
            self.rows.iter().any(|row| row.key == key) || waived.any(|(start, _)| key.starts_with(start))
        };
        for field in theirs.fields.iter().filter(|field| !known(&field.key)) {
            differences.push(Difference {
                object: object.clone(),
                key: field.key.clone(),
                theirs: shown(Some(&field.values)),
                ours: "in no table".to_owned(),
            });
        }
        self.rows.len()
    }
}

/// Strips the runtime state that keepalived's dump appends to the names of some objects.
fn plain_name(name: &str) -> &str {
    name.split(", ").next().unwrap_or(name)
}

fn shown(values: Option<&[String]>) -> String {
    values.map_or("nothing".to_owned(), |values| format!("{values:?}"))
}

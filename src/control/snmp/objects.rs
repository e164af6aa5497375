//! Tables of objects: what is there by name, and what comes next. What a configuration says stands in them, what changes by
//! itself is asked for.

use serde::{Deserialize, Serialize};

use super::counts::Count;
use super::message::Nothing;
use super::pool_facts::OfServer;
use super::tables::MIBS;
use super::value::{Oid, Value};

/// What changes without another configuration. Numbers are places in the order of the file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Fact {
    /// State of an instance.
    State(u32),
    /// Its effective priority.
    Priority(u32),
    /// Whether it holds its addresses, routes and rules.
    Holds(u32),
    /// The same for the MIBs of the RFCs.
    Role(u32),
    /// Who is master as far as an instance knows; as bytes, or else in the type that only IPv4 has.
    Master(u32, bool),
    /// The address that it speaks from, in the same way.
    Source(u32, bool),
    /// When it left the state of the beginning, on the clock of the daemon.
    Since(u32),
    /// How long ago that was.
    UpTime(u32),
    /// Why it became master.
    MasterReason(u32),
    /// What was wrong with packets.
    LastError(u32),
    /// A counter of it; a long one if it does not wrap.
    Counted(u32, Count, bool),
    /// The same of all instances.
    Total(Count, bool),
    /// Something of a virtual server, or of one of its real servers.
    Server(u32, Option<u32>, OfServer),
    /// Number of an interface, as the kernel has it.
    Link(String),
    /// Its hardware address.
    Hardware(String),
    /// What a `vrrp_script` found.
    Script(u32),
    /// Number in a tracked file.
    File(u32),
    /// How many processes a `vrrp_track_process` found.
    Processes(u32),
    /// Whether that is as many as there should be.
    Quorum(u32),
}

/// Says what a fact is at the moment; `None` when it is unknown.
pub(super) type Facts<'f> = &'f dyn Fn(&Fact) -> Option<Value>;

/// Everything that a manager may ask for, in the order of the names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Objects(Vec<Table>);

/// A table, or scalars: those are one row with the index 0.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Table {
    /// Its name, without column and index.
    entry: Oid,
    /// A bit for each column that any row has.
    columns: u128,
    /// The first number of each index is that of an interface, which may change.
    by_link: bool,
    /// By their indices.
    rows: Vec<Row>,
}

/// Thousands of rows take little room: each is unpacked when somebody asks for it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Row {
    index: Box<[u32]>,
    /// Columns with their [`Cell`], one after the other.
    cells: Vec<u8>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Cell {
    Said(Value),
    Asked(Fact),
}

/// Column of the interface whose number begins the index; nobody may ask for it.
const LINK: u8 = 0;

/// The last row, which is being written.
pub(super) struct Writing<'t>(&'t mut Table);

impl Table {
    pub(super) fn new(entry: &[u32]) -> Self {
        Self { entry: entry.to_vec(), columns: 0, by_link: false, rows: Vec::new() }
    }

    /// The next row; its index is higher than those before.
    pub(super) fn row(&mut self, index: &[u32]) -> Writing<'_> {
        self.rows.push(Row { index: index.into(), cells: Vec::new() });
        Writing(self)
    }

    /// One whose index begins with the number of an interface.
    pub(super) fn row_by_link(&mut self, link: &str, index: &[u32]) -> Writing<'_> {
        self.by_link = true;
        let mut row = self.row(&[&[0], index].concat());
        row.put(LINK, &Cell::Asked(Fact::Link(link.to_owned())));
        row
    }

    fn columns_from(&self, first: u32) -> impl Iterator<Item = u8> {
        (1..128_u8).filter(move |column| u32::from(*column) >= first && (self.columns >> column) & 1 == 1)
    }

    fn name(&self, column: u8, row: &Row) -> Oid {
        [&self.entry[..], &[column.into()], &row.index].concat()
    }

    fn get(&self, name: &[u32], facts: Facts<'_>) -> Result<Value, Nothing> {
        let Some([column, index @ ..]) = name.strip_prefix(&self.entry[..]) else {
            return Err(Nothing::NoSuchObject);
        };
        let Some(column) = self.columns_from(*column).next().filter(|known| u32::from(*known) == *column)
        else {
            return Err(Nothing::NoSuchObject);
        };
        let place = self.rows.binary_search_by(|row| (*row.index).cmp(index));
        let found = place.ok().and_then(|place| self.rows[place].value(column, facts));
        found.ok_or(Nothing::NoSuchInstance)
    }

    fn next(&self, from: &[u32], includes: bool, facts: Facts<'_>) -> Option<(Oid, Value)> {
        let (first, index): (u32, &[u32]) = match from.strip_prefix(&self.entry[..]) {
            Some([column, index @ ..]) => (*column, index),
            Some([]) => (0, &[]),
            None if *from < *self.entry => (0, &[]),
            None => return None,
        };
        self.columns_from(first).find_map(|column| {
            let is_before = |row: &Row| *row.index < *index || (!includes && *row.index == *index);
            let is_first = u32::from(column) == first;
            let place = if is_first { self.rows.partition_point(is_before) } else { 0 };
            let mut rows = self.rows[place..].iter();
            rows.find_map(|row| Some((self.name(column, row), row.value(column, facts)?)))
        })
    }

    /// Puts the rows in order by the interfaces that there are now.
    fn settle(&mut self, facts: Facts<'_>) {
        for row in &mut self.rows {
            let number = match row.value(LINK, facts) {
                Some(Value::Integer(number)) => number.cast_unsigned(),
                _ => 0,
            };
            row.index.first_mut().into_iter().for_each(|first| *first = number);
        }
        self.rows.sort_by(|one, other| one.index.cmp(&other.index));
    }
}

impl Row {
    fn value(&self, column: u8, facts: Facts<'_>) -> Option<Value> {
        let mut rest = &self.cells[..];
        while let Ok(((found, cell), after)) = postcard::take_from_bytes::<(u8, Cell)>(rest) {
            if found == column {
                return match cell {
                    Cell::Said(value) => Some(value),
                    Cell::Asked(fact) => facts(&fact),
                };
            }
            rest = after;
        }
        None
    }
}

impl Writing<'_> {
    fn put(&mut self, column: u8, cell: &Cell) {
        // Memory takes whatever is written.
        let packed = postcard::to_stdvec(&(column, cell)).unwrap_or_default();
        self.0.rows.last_mut().into_iter().for_each(|row| row.cells.extend(&packed));
        self.0.columns |= (1 << column) & !1;
    }

    /// What the configuration says.
    pub(super) fn is(mut self, column: u8, value: Value) -> Self {
        self.put(column, &Cell::Said(value));
        self
    }

    /// The same, unless it says nothing.
    pub(super) fn may_be(self, column: u8, value: Option<Value>) -> Self {
        match value {
            Some(value) => self.is(column, value),
            None => self,
        }
    }

    /// The same for text.
    pub(super) fn text(self, column: u8, text: &str) -> Self {
        self.is(column, text.into())
    }

    /// 1 for yes, 2 for no.
    pub(super) fn truth(self, column: u8, holds: bool) -> Self {
        self.is(column, Value::truth(holds))
    }

    /// A word that has this number in the MIB.
    pub(super) fn word(self, column: u8, number: i32) -> Self {
        self.is(column, Value::Integer(number))
    }

    /// A moment that has not been.
    pub(super) fn never(self, column: u8) -> Self {
        self.is(column, Value::Ticks(0))
    }

    /// A number without a sign.
    pub(super) fn number(self, column: u8, number: impl TryInto<u32>) -> Self {
        self.is(column, Value::gauge(number))
    }

    /// What changes by itself.
    pub(super) fn asked(mut self, column: u8, fact: Fact) -> Self {
        self.put(column, &Cell::Asked(fact));
        self
    }
}

impl Objects {
    pub(super) fn new(tables: Vec<Table>) -> Self {
        let mut tables = tables;
        tables.retain(|table| table.columns != 0);
        // Tables stand between scalars.
        tables.sort_by_cached_key(|table| [&table.entry[..], &[table.columns.trailing_zeros()]].concat());
        Self(tables)
    }

    /// The MIBs that any of it belongs to.
    pub(crate) fn subtrees(&self) -> Vec<Oid> {
        let has = |mib: &&[u32]| self.0.iter().any(|table| table.entry.starts_with(mib));
        MIBS.iter().copied().filter(has).map(<[u32]>::to_vec).collect()
    }

    /// The object of this name.
    pub(super) fn get(&self, name: &[u32], facts: Facts<'_>) -> Result<Value, Nothing> {
        let tables = self.0.iter().map(|table| table.get(name, facts));
        let mut nothing = Nothing::NoSuchObject;
        for found in tables {
            match found {
                Err(Nothing::NoSuchObject) => {}
                Err(other) => nothing = other,
                found => return found,
            }
        }
        Err(nothing)
    }

    /// The first object after a name, or of that name itself if it is included.
    pub(super) fn next(&self, from: &[u32], includes: bool, facts: Facts<'_>) -> Option<(Oid, Value)> {
        self.0.iter().find_map(|table| table.next(from, includes, facts))
    }

    /// Interfaces may have come, gone or got other numbers.
    pub(super) fn settle(&mut self, facts: Facts<'_>) {
        self.0.iter_mut().filter(|table| table.by_link).for_each(|table| table.settle(facts));
    }
}

#[cfg(test)]
#[path = "objects_tests.rs"]
mod tests;

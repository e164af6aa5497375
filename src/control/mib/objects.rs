//! The SNMP object tables, with Get and GetNext lookups. Configured values are stored in the tables, and
//! dynamic values are resolved for each request.

use serde::{Deserialize, Serialize};

use super::value::{Exception, MIBS, Oid, Value};
use super::variable::Variable;

/// A callback that returns the current value of a [`Variable`], or `None` if the value is not known.
pub(crate) type Resolver<'f> = &'f dyn Fn(&Variable) -> Option<Value>;

/// All SNMP objects of the daemon, as tables in OID order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Objects(Vec<Table>);

/// An SNMP table, or a group of scalars stored as one row with index 0.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Table {
    /// The OID of the SNMP table's entry, to which the column number and row index are appended.
    entry: Oid,
    /// A bitmap of the column numbers that occur in any row of the SNMP table.
    columns: u128,
    /// The rows of the SNMP table, sorted by their OID index.
    rows: Vec<Row>,
}

/// A row of an SNMP table. Cells stay encoded until they are requested, so that thousands of rows take little
/// memory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Row {
    index: Box<[u32]>,
    /// The interface whose ifIndex is the first part of this SNMP row's index, if any. The ifIndex can change
    /// at run time.
    link: Option<Box<str>>,
    /// The row's (column, [`Cell`]) pairs, serialized one after another with postcard.
    cells: Vec<u8>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Cell {
    Constant(Value),
    Dynamic(Variable),
}

/// A builder that adds cells to the last row of an SNMP table.
pub(crate) struct RowBuilder<'t>(&'t mut Table);

impl Table {
    pub(crate) fn new(entry: &[u32]) -> Self {
        Self { entry: entry.to_vec(), columns: 0, rows: Vec::new() }
    }

    /// Appends a row to the SNMP table. Its index must be greater than those of all earlier rows.
    pub(crate) fn row(&mut self, index: &[u32]) -> RowBuilder<'_> {
        self.rows.push(Row { index: index.into(), link: None, cells: Vec::new() });
        RowBuilder(self)
    }

    /// Appends a row whose index is the ifIndex of `link` followed by `index`.
    pub(crate) fn row_by_link(&mut self, link: &str, index: &[u32]) -> RowBuilder<'_> {
        self.rows.push(Row {
            index: [&[0], index].concat().into(),
            link: Some(link.into()),
            cells: Vec::new(),
        });
        RowBuilder(self)
    }

    fn columns_from(&self, first: u32) -> impl Iterator<Item = u8> {
        (1..128_u8).filter(move |column| u32::from(*column) >= first && (self.columns >> column) & 1 == 1)
    }

    fn get(&self, name: &[u32], resolve: Resolver<'_>) -> Result<Value, Exception> {
        let Some([column, index @ ..]) = name.strip_prefix(&self.entry[..]) else {
            return Err(Exception::NoSuchObject);
        };
        let found = self.columns_from(*column).next().filter(|first| u32::from(*first) == *column);
        let column = found.ok_or(Exception::NoSuchObject)?;
        let position = self.rows.binary_search_by(|row| (*row.index).cmp(index));
        let found = position.ok().and_then(|position| self.rows[position].value(column, resolve));
        found.ok_or(Exception::NoSuchInstance)
    }

    fn next(&self, from: &[u32], includes: bool, resolve: Resolver<'_>) -> Option<(Oid, Value)> {
        let (first, index): (u32, &[u32]) = match from.strip_prefix(&self.entry[..]) {
            Some([column, index @ ..]) => (*column, index),
            Some([]) => (0, &[]),
            None if *from < *self.entry => (0, &[]),
            None => return None,
        };
        self.columns_from(first).find_map(|column| {
            let is_before = |row: &Row| *row.index < *index || (!includes && *row.index == *index);
            let is_first = u32::from(column) == first;
            let position = if is_first { self.rows.partition_point(is_before) } else { 0 };
            let mut rows = self.rows[position..].iter();
            let (row, value) = rows.find_map(|row| Some((row, row.value(column, resolve)?)))?;
            Some(([&self.entry[..], &[column.into()], &row.index].concat(), value))
        })
    }
}

impl Row {
    fn value(&self, column: u8, resolve: Resolver<'_>) -> Option<Value> {
        let mut rest = &self.cells[..];
        while let Ok(((found, cell), after)) = postcard::take_from_bytes::<(u8, Cell)>(rest) {
            if found == column {
                return match cell {
                    Cell::Constant(value) => Some(value),
                    Cell::Dynamic(variable) => resolve(&variable),
                };
            }
            rest = after;
        }
        None
    }
}

impl RowBuilder<'_> {
    fn put(self, column: u8, cell: &Cell) -> Self {
        // Encoding to memory cannot fail.
        let packed = postcard::to_stdvec(&(column, cell)).unwrap_or_default();
        if let Some(row) = self.0.rows.last_mut() {
            row.cells.extend(&packed);
        }
        self.0.columns |= 1 << column;
        self
    }

    pub(crate) fn value(self, column: u8, value: Value) -> Self {
        self.put(column, &Cell::Constant(value))
    }

    /// Adds a constant cell to the SNMP table row, unless the value is `None`.
    pub(crate) fn optional(self, column: u8, value: Option<Value>) -> Self {
        match value {
            Some(value) => self.value(column, value),
            None => self,
        }
    }

    pub(crate) fn text(self, column: u8, text: &str) -> Self {
        self.value(column, text.into())
    }

    /// Adds an SNMP `TruthValue` to the row: 1 for true, 2 for false.
    pub(crate) fn truth(self, column: u8, is_true: bool) -> Self {
        self.value(column, Value::truth(is_true))
    }

    /// Adds a constant `INTEGER`, usually an enumeration value.
    pub(crate) fn integer(self, column: u8, number: impl TryInto<i32>) -> Self {
        self.value(column, Value::integer(number))
    }

    /// Adds a constant `Gauge32` or `Unsigned32`.
    pub(crate) fn gauge(self, column: u8, number: impl TryInto<u32>) -> Self {
        self.value(column, Value::gauge(number))
    }

    /// Adds a cell to the SNMP table row whose value is looked up for each request.
    pub(crate) fn dynamic(self, column: u8, variable: Variable) -> Self {
        self.put(column, &Cell::Dynamic(variable))
    }
}

impl Objects {
    pub(crate) fn new(mut tables: Vec<Table>) -> Self {
        tables.retain(|table| table.columns != 0);
        // Include the first column in the key, because a table can lie between scalars of the same parent
        // OID.
        tables.sort_by_cached_key(|table| [&table.entry[..], &[table.columns.trailing_zeros()]].concat());
        Self(tables)
    }

    /// Returns the root OIDs of the MIBs that have objects.
    pub(crate) fn subtrees(&self) -> Vec<Oid> {
        let has = |mib: &&[u32]| self.0.iter().any(|table| table.entry.starts_with(mib));
        MIBS.iter().copied().filter(has).map(<[u32]>::to_vec).collect()
    }

    /// Returns the value of the object with this OID. At most one table has a column for an OID.
    pub(crate) fn get(&self, name: &[u32], resolve: Resolver<'_>) -> Result<Value, Exception> {
        let mut results = self.0.iter().map(|table| table.get(name, resolve));
        results.find(|result| *result != Err(Exception::NoSuchObject)).unwrap_or(Err(Exception::NoSuchObject))
    }

    /// Implements SNMP GetNext: returns the first object after the OID `from`, or at that OID if `includes`
    /// is set.
    pub(crate) fn next(&self, from: &[u32], includes: bool, resolve: Resolver<'_>) -> Option<(Oid, Value)> {
        self.0.iter().find_map(|table| table.next(from, includes, resolve))
    }

    /// Updates the tables that are indexed by ifIndex, after interfaces were added, removed or renumbered.
    pub(crate) fn update_if_indexes(&mut self, if_index: impl Fn(&str) -> u32) {
        for table in &mut self.0 {
            for row in &mut table.rows {
                if let (Some(link), Some(first)) = (&row.link, row.index.first_mut()) {
                    *first = if_index(link);
                }
            }
            table.rows.sort_by(|one, other| one.index.cmp(&other.index));
        }
    }
}

#[cfg(test)]
mod tests;

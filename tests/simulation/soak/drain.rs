//! `drain_connections` under random events. `SEEDS=N` sets the number of clusters.

use crate::harness::drain::tally::Size;
use crate::harness::drain::{comparison, survival};

#[test]
fn no_connection_is_worse_off_with_drain_connections() {
    comparison::run(Size::Soak);
}

#[test]
fn no_connection_breaks_in_a_hiccup() {
    survival::run(5_000);
}

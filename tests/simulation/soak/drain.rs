//! `drain_connections` under random events. `SEEDS=N` sets the number of clusters.

#[test]
fn no_connection_is_worse_off_with_drain_connections() {
    crate::harness::drain::comparison::run(10_000);
}

#[test]
fn no_connection_breaks_in_a_hiccup() {
    crate::harness::drain::survival::run(5_000);
}

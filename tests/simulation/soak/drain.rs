//! `drain_connections` under random events. `SEEDS=N` sets the number of clusters.

#[test]
fn no_connection_is_worse_off_with_drain_connections() {
    crate::harness::drain::comparison::run(10_000);
}

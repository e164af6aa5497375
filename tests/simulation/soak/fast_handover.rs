//! `fast_handover` under random events. `SEEDS=N` sets the number of clusters.

#[test]
fn fast_handovers_elect_one_permitted_master() {
    crate::harness::handover::random::run(10_000);
}

#[test]
fn no_client_is_worse_off_with_fast_handover() {
    crate::harness::client::comparison::run(10_000);
}

//! `fast_handover` under random events. `SEEDS=N` sets the number of clusters.

#[test]
fn fast_handovers_elect_one_permitted_master() {
    crate::harness::handover::random::run(10_000);
}

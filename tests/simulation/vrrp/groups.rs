//! Sync groups under random faults. `SEEDS=N` sets the number of LANs.

#[test]
fn sync_groups_keep_all_invariants_under_random_faults() {
    crate::vrrp::harness::groups::run(50);
}

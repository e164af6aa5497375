//! Sync groups under random faults. `SEEDS=N` sets the number of LANs.

#[test]
//=> sync_groups_keep_all_invariants_under_random_faults
fn groups_keep_every_rule_whatever_fails() {
    crate::harness::groups::run(1_000);
}

//! Sync groups under random faults. `SEEDS=N` sets the number of LANs.

#[test]
fn groups_keep_every_rule_whatever_fails() {
    crate::harness::groups::run(1_000);
}

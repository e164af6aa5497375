//! CPU time and memory for inputs of CI size: checking a cluster of 1,000 files, and simulating 500 instances
//! for an hour.

use std::fmt::Write;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use nix::sys::resource::{Usage, UsageWho, getrusage};
use tempfile::TempDir;

/// CPU time limits for checking a large cluster's configurations and for simulating it. Unlike wall time, CPU
/// time does not depend on other load.
const MAX_CPU_TIME: [Duration; 2] = [Duration::from_secs(5), Duration::from_secs(20)];
const MAX_MEMORY_MB: i64 = 500;

fn files(directory: &Path, nodes: usize, instances: usize) -> Vec<PathBuf> {
    let file = |node: usize| {
        let mut text = String::new();
        for instance in 1..=instances {
            let priority = 50 + (node * 37 + instance) % 200;
            write!(
                text,
                "vrrp_instance i{instance} {{\n interface eth0\n virtual_router_id {instance}\n priority {priority}\n \
                 advert_int 1\n virtual_ipaddress {{\n 10.0.0.{instance}/24\n }}\n}}\n"
            )
            .unwrap();
        }
        let path = directory.join(format!("n{node}.conf"));
        fs::write(&path, text).unwrap();
        path
    };
    (0..nodes).map(file).collect()
}

/// Returns the CPU time and the peak memory in MB from `usage`.
fn used(usage: &Usage) -> (Duration, i64) {
    let sum = [usage.user_time(), usage.system_time()].map(|time| {
        Duration::from_micros(u64::try_from(time.tv_sec() * 1_000_000 + time.tv_usec()).unwrap())
    });
    (sum.iter().sum(), usage.max_rss() / 1024)
}

/// Tests the resource use of checking and of simulating a large cluster. Both are in one test, because `getrusage` sums
/// over all children of the process.
#[test]
fn large_clusters_are_checked_and_simulated_within_limits() {
    let directory = TempDir::new().unwrap();
    let (check, simulate) = (["--check-config", "--cluster"], ["--simulate", "--for=1h"]);
    for ((arguments, (nodes, instances)), limit) in
        [(check, (1_000, 10)), (simulate, (5, 100))].into_iter().zip(MAX_CPU_TIME)
    {
        let files = files(directory.path(), nodes, instances);
        let (before, _) = used(&getrusage(UsageWho::RUSAGE_CHILDREN).unwrap());
        let output = Command::new(env!("CARGO_BIN_EXE_vrrpd")).args(arguments).args(files).output().unwrap();
        let (after, memory) = used(&getrusage(UsageWho::RUSAGE_CHILDREN).unwrap());
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        println!("{arguments:?}: {:?}, {memory} MB", after - before);
        assert!(
            after - before < limit && memory < MAX_MEMORY_MB,
            "{arguments:?}: {:?}, {memory} MB",
            after - before
        );
    }
}

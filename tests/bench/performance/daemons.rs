//! `daemons [ROUNDS]`: the total memory of 300 daemons with one instance each, as on an OpenStack network node.
//!
//! Each daemon has its own network namespace. Memory is the proportional set size (PSS), so the code counts once.

use std::io;
use std::thread::sleep;

use tempfile::TempDir;
use vrrpd_test_support::lan::{Daemon, Host, two_hosts};

use crate::contestant::{Contestant, contestants};
use crate::load::{Load, PRIORITY, SETTLE_TIME, until};
use crate::rounds::Rounds;
use crate::table;

const DAEMONS: usize = 300;
const GOAL: f64 = 1.0;

/// The namespaces and the files of one daemon.
struct Router {
    hosts: [Host; 2],
    directory: TempDir,
}

pub(crate) fn run(rounds: usize) -> io::Result<()> {
    let mut contestants = contestants()?;
    contestants.iter_mut().try_for_each(Contestant::use_private_copies)?;
    vrrpd_sys::script::raise_open_file_limit();
    let router = |_| Ok(Router { hosts: two_hosts()?, directory: tempfile::tempdir()? });
    let routers: Vec<Router> = (0..DAEMONS).map(router).collect::<io::Result<_>>()?;
    let results = Rounds::measure(&contestants, rounds, |contestant| memory(contestant, &routers))?;
    table::print_header()?;
    results.row(&format!("{DAEMONS} daemons: PSS, MB"), |memory| *memory).with_goal(GOAL).print()?;
    table::finish()
}

/// Returns the megabytes that the daemons use once all of them are MASTER.
fn memory(contestant: &Contestant, routers: &[Router]) -> io::Result<f64> {
    let configuration = Load { routers: 1, interval: 100 }.instances(PRIORITY);
    let without_vip = routers[0].hosts[1].addresses()?;
    let mut daemons: Vec<Daemon<'_>> = Vec::new();
    for router in routers {
        daemons.push(contestant.start_in(&router.hosts[1], router.directory.path(), &configuration)?);
    }
    let all_are_master = || {
        let mut all = routers.iter().zip(&daemons);
        all.try_for_each(|(router, daemon)| until(daemon, || Ok(router.hosts[1].addresses()? > without_vip)))
    };
    all_are_master()?;
    sleep(SETTLE_TIME);
    let memory = routers.iter().map(|router| router.hosts[1].memory("Pss:")).sum();
    all_are_master()?;
    // keepalived takes a second to stop.
    std::thread::scope(|scope| {
        let stopping: Vec<_> = daemons.iter_mut().map(|daemon| scope.spawn(|| daemon.finish())).collect();
        stopping
            .into_iter()
            .try_for_each(|stop| stop.join().map_err(|_| io::Error::other("a thread panicked"))?)
    })?;
    Ok(memory)
}

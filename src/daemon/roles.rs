//! Dispatches a child process to its entry point: VRRP, checker, BFD, control and so on.

use super::subprocess::role::Role;
use super::supervisor::upgrade::rollback;
use super::workers::{bfd, checker, config_reader, control, etcd, vrrp};
use crate::cli::ProgramName;
use crate::exit::Exit;

/// Runs this process as the kind of child that its parent has requested, and returns the exit status. `name`
/// is the program name on the command line.
pub fn run_role(name: ProgramName) -> Exit {
    match Role::receive() {
        Ok(Role::Vrrp(log)) => vrrp::run(name, &log),
        Ok(Role::Checker(log)) => checker::run(name, &log),
        Ok(Role::CheckClient(setup)) => checker::run_client(name, &setup),
        Ok(Role::Bfd(log)) => bfd::run(name, &log),
        Ok(Role::Control(log, confinement)) => control::run(name, &log, confinement),
        Ok(Role::Etcd(confinement)) => etcd::run(confinement),
        Ok(Role::ConfigReader) => config_reader::run(),
        Ok(Role::Rollback { supervisor, version }) => rollback::run(supervisor, &version),
        // The parent has exited.
        Err(_) => Exit::Failure,
    }
}

//! Health checks and other tracked objects that change a priority or cause FAULT.

pub(crate) mod bfd;
mod check_client;
mod first_script_runs;
mod many_scripts;
mod objects;
mod probe_configuration;
mod probes;
mod script_groups;
mod script_start;
mod track_bfd;
mod track_scripts;

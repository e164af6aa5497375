//! Real daemons in temporary network namespaces, with keepalived as the peer in both roles.
//!
//! `SUBJECT=vrrpd|keepalived` selects the program under test (default: the vrrpd of this build).
//! `PEER=vrrpd|PATH` selects the peer (default: `KEEPALIVED=PATH`, or else the keepalived on `PATH`). The
//! tests need root, iproute2, tcpdump and tshark, and fail with a message if one is missing.
//! `known_differences` lists the tests that keepalived cannot pass.
//!
//! The first group of modules below is the harness, and the second contains the tests.
//!
//! To keep the tests free of races:
//! - Wait for every effect separately. A log line, an advert and an address change do not arrive in a fixed
//!   order.
//! - Do not retry. A failed timing measurement may be repeated only if a `stall::StallProbe` shows that the
//!   machine stalled during it.
//! - Put a test into a module named `exclusive` if it occupies a CPU, changes thousands of addresses or
//!   allows only milliseconds of jitter. `tests/run.sh` runs those one at a time. All namespaces share the
//!   kernel's RTNL lock, so a test that holds it delays the address changes of every other test.
#![allow(clippy::unwrap_used, clippy::panic, clippy::print_stderr)]

mod bench;
mod capture;
mod cli;
mod cluster;
mod dump_readers;
mod etcd_server;
mod forged;
mod frames;
mod frozen_vm;
mod guest;
mod history;
mod known_differences;
mod lab;
mod namespace;
mod node;
mod notifier;
mod pair;
mod protocol;
mod routing_table;
mod script;
mod seccomp;
mod split_brain;
mod stall;
mod tap;
mod wire;

mod accept_mode;
mod accounts;
mod addresses;
mod agent_adoption;
mod announcements;
mod authentication;
mod beside_keepalived;
mod bfd;
mod check_client;
mod conflicts;
mod conformance;
mod control_commands;
mod control_process;
mod crashes;
mod dbus;
mod doctor;
mod dumps;
mod etcd_access;
mod etcd_loss;
mod etcd_tls;
mod examples;
mod exhaustion;
mod failover;
mod fencing;
mod first_script_runs;
mod floods;
mod foreign_announcements;
mod frr;
mod guarantees;
mod health;
mod host_limits;
mod lease_preempt;
mod leases;
mod maintenance;
mod many_reloads;
mod many_scripts;
mod metrics;
mod nodes;
mod notify_fifos;
mod notify_scripts;
mod options;
mod packets;
mod pid_files;
mod preemption;
mod priority_zero;
mod privileges;
mod probe_configuration;
mod probes;
mod processes;
mod real_agents;
mod recipes;
mod released;
mod reload;
mod reload_changes;
mod reload_errors;
mod reload_options;
mod reset_connections;
mod routing;
mod script_groups;
mod script_start;
mod service_commands;
mod services;
mod shared_resources;
mod side_effects;
mod signals;
mod simulation;
mod slow_dns;
mod smtp;
mod snmp;
mod start;
mod status_commands;
mod switchover;
mod sync_groups;
mod system_service;
mod track_bfd;
mod track_scripts;
mod tracking;
mod unicast_addresses;
mod upgrade;
mod virtual_servers;
mod vmac;
mod vmac_reports;
mod worker;

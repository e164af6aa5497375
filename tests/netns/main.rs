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
//! - Put a test into a module named `exclusive` if it occupies a CPU, changes thousands of addresses or
//!   allows only milliseconds of jitter. `tests/run.sh` runs those one at a time. All namespaces share the
//!   kernel's RTNL lock, so a test that holds it delays the address changes of every other test.
#![allow(clippy::unwrap_used, clippy::panic, clippy::print_stderr)]

mod bell;
mod bench;
mod capture;
mod cluster;
mod dump_readers;
mod forged;
mod frames;
mod frozen;
mod known_differences;
mod lab;
mod lacking;
mod namespace;
mod node;
mod pair;
mod protocol;
mod routing_table;
mod tap;
mod wire;

mod accept_mode;
mod addresses;
mod announcements;
mod asked;
mod authentication;
mod beside_keepalived;
mod bfd;
mod checks;
mod claims;
mod conflicts;
mod conformance;
mod crashes;
mod dbus;
mod dumps;
mod etcd_access;
mod etcd_server;
mod examples;
mod failover;
mod fences;
mod first_runs;
mod frr;
mod groups;
mod hooks;
mod host_limits;
mod hostile;
mod lease_returns;
mod leases;
mod mails;
mod maintenance;
mod many_checks;
mod many_reloads;
mod metrics;
mod notices;
mod options;
mod packets;
mod pid_files;
mod preemption;
mod processes;
mod promises;
mod reading;
mod real_agents;
mod recipes;
mod released;
mod releases;
mod reload;
mod reload_changes;
mod reload_options;
mod routing;
mod script_groups;
mod secured_store;
mod service;
mod service_commands;
mod services;
mod shared;
mod shortages;
mod side_effects;
mod signals;
mod snmp;
mod start;
mod steered;
mod succession;
mod switchover;
mod tracked_sessions;
mod tracking;
mod trial;
mod unicast_addresses;
mod upgraded;
mod virtual_servers;
mod vmac;
mod vmac_reports;
mod without_store;
mod worker;

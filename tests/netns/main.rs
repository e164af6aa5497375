//! Real daemons in throw-away network namespaces, with keepalived as the other node in both roles.
//!
//! `SUBJECT=vrrpd|keepalived` chooses what is judged (default: the vrrpd of this build), `PEER=vrrpd|PATH` what the
//! other node runs (default: the keepalived that `KEEPALIVED=PATH` names, else the one on PATH). Needs root, iproute2,
//! tcpdump and tshark; what is missing fails the test and is named. What keepalived itself cannot do stands in
//! `known_differences.rs`.
//!
//! The laboratory: `lab` (namespaces on a bridge), `node` (one daemon), `capture` (tcpdump, judged by tshark),
//! `lacking` (kernels without something), `dump_readers` (what monitors make of dumps), `protocol` (the kinds of instance and their timing), `pair` (two nodes
//! that have settled), `cluster` (two nodes with an etcd), `frozen` (a node in a virtual machine), `frames` (hostile bytes), `bench` (one node among packets of our own making, which `forged` writes),
//! `routing_table` (what keepalived makes of routes and rules).
//! The other modules are the scenarios.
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

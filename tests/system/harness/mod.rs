//! The test network, the daemons on it, and the tools that observe and disturb them.

pub(crate) mod bench;
pub(crate) mod capture;
pub(crate) mod cli;
pub(crate) mod cluster;
pub(crate) mod downloads;
pub(crate) mod dump_readers;
pub(crate) mod etcd_server;
pub(crate) mod forged;
pub(crate) mod frames;
pub(crate) mod frozen_vm;
pub(crate) mod guest;
pub(crate) mod known_differences;
pub(crate) mod lab;
pub(crate) mod namespace;
pub(crate) mod node;
pub(crate) mod notifier;
pub(crate) mod pair;
pub(crate) mod protocol;
pub(crate) mod routing_table;
pub(crate) mod script;
pub(crate) mod seccomp;
pub(crate) mod stall;
pub(crate) mod strace;
pub(crate) mod tap;
pub(crate) mod wire;

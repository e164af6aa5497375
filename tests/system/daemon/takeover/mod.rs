//! `vrrp_takeover`: services, the etcd lease and fencing.

mod agent_adoption;
mod etcd_access;
mod etcd_loss;
mod etcd_tls;
mod fencing;
mod guarantees;
mod lease_preempt;
mod leases;
mod random_faults;
pub(crate) mod real_agents;
mod service_commands;
mod service_preemption;
pub(crate) mod services;
mod systemd_units;
mod three_nodes;

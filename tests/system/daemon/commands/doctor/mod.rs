//! `vrrpd doctor` names each fault, its suggestions repair it, and it changes nothing itself.

mod addresses;
mod adverts;
mod clients;
mod healthy;
mod host_network;
mod memory;
mod migration;
mod other_software;
mod shared_file;
mod side_effects;
mod site;
mod unicast_peers;

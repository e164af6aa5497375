//! Tests that boot a QEMU or user-mode Linux guest, for IPVS, VRF, VLANs or systemd.

mod health_checks;
mod ipvs;
mod reloads;
mod scenarios;
mod virtual_servers;

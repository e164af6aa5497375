//! What a master configures on its host: VIPs, routes, VMACs and firewall rules.

mod accept_mode;
mod addresses;
mod announcements;
mod connections;
mod drain_connections;
mod foreign_announcements;
mod networkd;
mod read_only_sysctls;
mod reset_connections;
mod route_dumps;
mod routing;
mod shared_resources;
mod side_effects;
mod vmac;
mod vmac_reports;
mod waiting_clients;

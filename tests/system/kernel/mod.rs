//! Tests of the kernel interfaces against a real kernel, each in its own network namespaces.
//!
//! They need root and fail with a clear message without it.

mod addresses;
mod allocations;
mod announcements;
mod dumps;
mod firewall;
mod fixtures;
mod floods;
mod links;
mod packets;
mod processes;
mod routing;
mod tracked_files;
mod wire;

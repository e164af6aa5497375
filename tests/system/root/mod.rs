//! Tests that need root only to change users, file owners or mounts.

mod fifo_files;
mod install_packages;
mod prerequisites;
mod program_permissions;
mod script_users;
mod script_validation;
mod scripts;
mod tiers;

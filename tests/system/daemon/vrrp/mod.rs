//! Elections, adverts and their authentication.

mod authentication;
mod conflicts;
mod failover;
mod fast_handover;
mod floods;
mod leftover_vips;
mod packets;
mod preemption;
mod priority_zero;
mod receive_time;
mod send_priority;
mod simulation;
mod split_brain;
mod sync_groups;
mod unicast_addresses;
mod virtual_machines;

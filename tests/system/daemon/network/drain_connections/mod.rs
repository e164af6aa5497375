//! `drain_connections` with a real kernel. The state machine has its tests in `tests/simulation/vrrp/drain.rs`.

mod counting;
mod forwarding;
mod hiccups;
mod in_guest;
mod last_release;
mod long_drains;
mod lro;
mod moves;
mod notify_drain;
mod old_master;
mod pair;
mod stalls;
mod switches;
mod warnings;

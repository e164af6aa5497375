//! Injects faults into a running pair. Every view must name the problem's code and object within 10 s, and be clean
//! after the repair.

mod site;
mod views;

mod balancing;
mod blocked_calls;
mod daemon;
mod default_routes;
mod network;
mod takeover;
mod tracking;

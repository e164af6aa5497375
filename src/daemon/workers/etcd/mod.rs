//! The etcd client process of one takeover. It runs without privileges and exits with the VRRP worker.
//!
//! In: the worker's queries, one at a time. Out: etcd's responses, and what a successor of this process must know.
//! Never here: decisions that follow from a response.

pub(in crate::daemon) mod cache;
mod client;
mod resolver;
mod secrets;
mod transport;
mod worker;

pub(in crate::daemon) use worker::run;

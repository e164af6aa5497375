//! The Prometheus metrics, under vrrpd's own names and under those of two keepalived exporters.
//!
//! Metric names and labels must not change, because users' dashboards and alerts depend on them.

mod drains;
mod exporters;
mod exposition;
mod health;
mod nodes;
mod render;
mod series;
mod services;
mod vips;
mod virtual_servers;
mod vrrpd;

pub(crate) use exposition::CONTENT_TYPE;
pub(crate) use render::{render, render_down};

//! The configuration reader: a short-lived process that parses the configuration, performs the lookups on this host, and
//! sends the result to the supervisor.

mod command_line;
mod request;
mod result;
mod worker;

pub(crate) use command_line::CommandLine;
pub(crate) use request::ReadRequest;
pub(crate) use result::{LoadedConfig, ReadResult, UnusableConfig};
pub(crate) use worker::{FromReader, ReadStep, limit_resources, run};

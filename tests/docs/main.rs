//! Verifies the documentation against the program, and checks that the generated pages are up to date.

#![allow(clippy::unwrap_used, clippy::panic, reason = "the whole crate is a test")]

mod commands;
mod completions;
mod dictionary;
mod differences;
mod generated;
mod keywords;
mod limits;
mod lints;
mod markdown;
mod monitoring;
mod pages;
mod repository;
mod troubleshooting;

//! Verifies the documentation against the program, and checks that the generated pages are up to date.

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

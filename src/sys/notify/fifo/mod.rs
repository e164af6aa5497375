//! Notify FIFOs. The supervisor creates them, holds them open and runs their reader scripts; workers write
//! lines to them without blocking.

mod files;
mod pending;
mod reader;
mod writer;

pub use files::FifoFiles;
pub use writer::FifoWriters;

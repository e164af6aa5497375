//! The preprocessor: turns files into logical lines by resolving comments, `@ID` conditions, `$NAME`
//! definitions, loops and includes. Each byte keeps its source position.
//!
//! It interprets no keywords except `include_check` and `random_seed`, which affect how later lines are read.

mod body_cache;
mod comment;
mod condition;
mod config_ids;
mod definition;
mod depth;
mod encoding;
mod file;
mod file_source;
mod format;
mod include;
mod input;
mod limits;
mod lookalike;
pub(super) mod memory;
mod nesting;
mod pattern;
mod plain;
mod reader;
mod sequence;
mod sources;
mod virtual_server;

pub use self::config_ids::{TooManyIds, config_ids};
pub use self::encoding::decode_password;
pub(super) use self::file::{Disk, Files};
pub use self::file::{Unreadable, read_file};
pub use self::file_source::FileSource;
pub use self::format::format;
pub(super) use self::include::Strictness;
pub(super) use self::limits::KEEPALIVED_MAX_LINE;
pub(super) use self::lookalike::lookalike_in_command;
pub(super) use self::reader::read;
pub(super) use self::sources::RecordingDisk;
pub use self::sources::{SkipReason, Sources};

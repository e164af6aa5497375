//! Drafts: the parsed but not yet validated configuration, with one file per block. The keyword parsers fill
//! the drafts, and validation turns them into the model.
//!
//! A draft that is complete at the end of its block is defined next to its keyword table instead.
//!
//! The function that consumes a draft should destructure it without `..`, so that a forgotten field does not compile.

mod announcements;
mod global_defs;
mod located;
mod notification;
mod root;
mod sync_group;
mod takeover;
mod track;
mod virtual_server;
mod vrrp_instance;

pub(super) use self::announcements::{GarpDefaults, GarpDraft};
pub(super) use self::global_defs::{GlobalDraft, GlobalScript, ReceivePolicy};
pub(super) use self::located::{Located, values};
pub(super) use self::notification::{FifoDraft, FifoPath, NotifyDraft, NotifySlot};
pub(super) use self::root::{Draft, Seen, StaticsDraft};
pub(super) use self::sync_group::SyncGroupDraft;
pub(super) use self::takeover::{FenceDraft, LeaseDraft, ServiceDraft, ServiceEntry, TakeoverDraft};
pub(super) use self::track::{MembersDraft, TrackDrafts, TrackGroupDraft};
pub(super) use self::virtual_server::{Commands, ServerDraft};
pub(super) use self::vrrp_instance::{
    AuthType, ClientProbeLine, HmacDraft, InstanceDraft, OwnInterfaceOptions,
};

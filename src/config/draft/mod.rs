//! Drafts: the parsed but not yet validated configuration, with one file per block. The keyword parsers fill
//! the drafts, and validation turns them into the model.
//!
//! A draft that is complete at the end of its block is defined next to its keyword table instead.

mod announcements;
mod auth_hmac;
mod duplicates;
mod global_defs;
mod located;
mod notification;
mod own_interface;
mod root;
mod statics;
mod sync_group;
mod takeover;
mod track;
mod track_group;
mod virtual_server;
mod vrrp_instance;

pub(super) use self::announcements::{GarpDefaults, GarpDraft};
pub(super) use self::auth_hmac::HmacDraft;
pub(super) use self::duplicates::Seen;
pub(super) use self::global_defs::{GlobalDraft, GlobalScript, ReceivePolicy};
pub(super) use self::located::Located;
pub(super) use self::notification::{FifoDraft, FifoPath, NotifyDraft, NotifySlot};
pub(super) use self::own_interface::OwnInterfaceOptions;
pub(super) use self::root::Draft;
pub(super) use self::statics::StaticsDraft;
pub(super) use self::sync_group::SyncGroupDraft;
pub(super) use self::takeover::{FenceDraft, LeaseDraft, ServiceDraft, ServiceEntry, TakeoverDraft};
pub(super) use self::track_group::{MembersDraft, TrackGroupDraft};
pub(super) use self::virtual_server::{Commands, ServerDraft};
pub(super) use self::vrrp_instance::{AuthType, InstanceDraft};

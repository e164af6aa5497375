//! The texts that `vrrpd explain` prints for a code of `vrrpd doctor`.

/// The fixed texts of a [`super::Code`].
pub(super) struct Definition {
    pub(super) name: &'static str,
    pub(super) title: &'static str,
    pub(super) explanation: &'static str,
    pub(super) remedy: &'static str,
}

//! The input and result types of the lints.

use vrrpd_model::config::{Model, VrrpScript};

/// A lint result, with the block and keyword that it refers to.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Finding {
    /// The lint's [`code`](super::Lint::code).
    pub code: &'static str,
    /// Keyword of the block that the lint refers to, such as `vrrp_instance`.
    pub block: &'static str,
    /// Name of the block, as written in the configuration.
    pub name: String,
    /// The keyword within the block. If the block does not contain it, the finding refers to the block
    /// itself.
    pub keyword: &'static str,
    /// The text of the lint warning, as one line.
    pub text: String,
}

impl Finding {
    /// Creates a finding for a keyword of the `vrrp_instance` block `name`.
    pub(super) fn of_instance(name: &str, code: &'static str, keyword: &'static str, text: String) -> Self {
        Self { code, block: "vrrp_instance", name: name.to_owned(), keyword, text }
    }

    /// Creates a finding for a keyword of the `vrrp_script` block `name`.
    pub(super) fn of_script(name: &str, code: &'static str, keyword: &'static str, text: String) -> Self {
        Self { code, block: "vrrp_script", name: name.to_owned(), keyword, text }
    }

    /// Moves a finding about the check of an instance's `probe` lines to that instance, because the check has no block.
    pub(super) fn locate_instance_probe(&mut self, model: &Model) {
        if self.block != "vrrp_script" {
            return;
        }
        let check = model.scripts.iter().find(|script| script.name == self.name);
        if let Some(instance) = check.and_then(VrrpScript::ranked_instance) {
            self.block = "vrrp_instance";
            self.name = instance.to_owned();
            self.keyword = "probe";
        }
    }
}

/// One node of a cluster, with its configuration.
#[derive(Clone, Copy, Debug)]
pub struct Member<'m> {
    /// Name of the node.
    pub name: &'m str,
    /// The node's configuration.
    pub model: &'m Model,
}

//! What of a configuration may stand in the kernel, written down for another version.

use std::sync::Arc;

use serde::{Deserialize, Deserializer};
use vrrpd_model::config::{
    Authentication, Balancing, FirewallTable, GlobalDefs, Model, Statics, VirtualServer, VirtualServerGroup,
    VrrpInstance,
};

/// Only what has to do with the kernel: no secret is written down.
pub(super) fn bare(mut model: Model) -> Model {
    let no_hooks = Arc::default();
    // In their places: there may be thousands, and often nobody else has them.
    for instance in &mut model.instances {
        let bare = Arc::make_mut(instance);
        bare.authentication = Authentication::None;
        bare.notify = Arc::clone(&no_hooks);
    }
    Model {
        global: GlobalDefs { firewall: model.global.firewall, ..GlobalDefs::default() },
        instances: model.instances,
        statics: model.statics,
        ..Model::default()
    }
}

/// What of the text of a Model is read. The rest is as [`bare`] leaves it, and to read it too would only make the program
/// larger.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Text {
    global: Global,
    instances: Vec<Arc<VrrpInstance>>,
    statics: Statics,
    virtual_server_groups: Vec<VirtualServerGroup>,
    virtual_servers: Vec<VirtualServer>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Global {
    firewall: FirewallTable,
    balancing: Balancing,
}

impl From<Text> for Model {
    fn from(text: Text) -> Self {
        let Text { global: Global { firewall, balancing }, .. } = text;
        Self {
            global: GlobalDefs { firewall, balancing, ..GlobalDefs::default() },
            instances: text.instances,
            statics: text.statics,
            virtual_server_groups: text.virtual_server_groups,
            virtual_servers: text.virtual_servers,
            ..Self::default()
        }
    }
}

/// One of them.
pub(super) fn one<'de, D: Deserializer<'de>>(text: D) -> Result<Model, D::Error> {
    Text::deserialize(text).map(Model::from)
}

/// A list of them.
pub(super) fn all<'de, D: Deserializer<'de>>(texts: D) -> Result<Vec<Model>, D::Error> {
    Ok(Vec::<Text>::deserialize(texts)?.into_iter().map(Model::from).collect())
}

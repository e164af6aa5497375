//! The stored format of a configuration, for `#[serde(with)]`. It has only the parts that describe kernel state.

use std::borrow::Cow;

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use vrrpd_model::config::{
    Balancing, FirewallTable, GlobalDefs, Model, Statics, VirtualServer, VirtualServerGroup,
};

use super::instance::StoredInstance;

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct StoredModel<'a> {
    global: StoredGlobal,
    instances: Vec<StoredInstance>,
    statics: Cow<'a, Statics>,
    virtual_server_groups: Cow<'a, [VirtualServerGroup]>,
    virtual_servers: Cow<'a, [VirtualServer]>,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct StoredGlobal {
    firewall: FirewallTable,
    balancing: Balancing,
}

impl<'a> StoredModel<'a> {
    fn new(model: &'a Model) -> Self {
        Self {
            global: StoredGlobal {
                firewall: model.global.firewall.clone(),
                balancing: model.global.balancing.clone(),
            },
            instances: model.instances.iter().cloned().map(StoredInstance).collect(),
            statics: Cow::Borrowed(&model.statics),
            virtual_server_groups: Cow::Borrowed(&model.virtual_server_groups),
            virtual_servers: Cow::Borrowed(&model.virtual_servers),
        }
    }

    fn into_model(self) -> Model {
        let StoredGlobal { firewall, balancing } = self.global;
        Model {
            global: GlobalDefs { firewall, balancing, ..GlobalDefs::default() },
            instances: self.instances.into_iter().map(|instance| instance.0).collect(),
            statics: self.statics.into_owned(),
            virtual_server_groups: self.virtual_server_groups.into_owned(),
            virtual_servers: self.virtual_servers.into_owned(),
            ..Model::default()
        }
    }
}

pub(crate) fn serialize<S: Serializer>(model: &Model, serializer: S) -> Result<S::Ok, S::Error> {
    StoredModel::new(model).serialize(serializer)
}

pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Model, D::Error> {
    StoredModel::deserialize(deserializer).map(StoredModel::into_model)
}

pub(crate) fn serialize_all<S: Serializer>(models: &[Model], serializer: S) -> Result<S::Ok, S::Error> {
    let stored: Vec<_> = models.iter().map(StoredModel::new).collect();
    stored.serialize(serializer)
}

pub(crate) fn deserialize_all<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Model>, D::Error> {
    Ok(Vec::deserialize(deserializer)?.into_iter().map(StoredModel::into_model).collect())
}

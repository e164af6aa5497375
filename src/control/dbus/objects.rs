//! The D-Bus object tree: `/org/keepalived/Vrrp1/Vrrp` for the daemon, and paths like
//! `/org/keepalived/Vrrp1/Instance/eth0/51/IPv4` for instances.

use std::collections::{BTreeMap, HashMap};

use crate::bus_path::element;
use crate::state::{Identity, InstanceDescription};

/// What a D-Bus object path refers to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Object {
    Daemon,
    /// The VRRP instance with this name.
    Instance(String),
}

/// All D-Bus objects of the daemon, indexed by path.
#[derive(Debug, Default)]
pub(super) struct Objects {
    root: String,
    by_path: BTreeMap<String, Object>,
    instance_paths: HashMap<Identity, String>,
}

impl Objects {
    /// Builds the object tree. `no_interface` is the path element used for instances without an interface.
    pub(super) fn new(root: &str, no_interface: &str, instances: &[InstanceDescription]) -> Self {
        let mut objects = Self { root: root.to_owned(), ..Self::default() };
        objects.by_path.insert(objects.daemon(), Object::Daemon);
        for instance in instances {
            let interface = element(instance.interface.as_deref().unwrap_or(no_interface));
            let path = format!("{root}/Instance/{interface}/{}/{}", instance.vrid, instance.family);
            // `eth0.1` and `eth0-1` map to the same path. The first instance gets it, as in keepalived.
            if !objects.by_path.contains_key(&path) {
                objects.instance_paths.insert(instance.identity, path.clone());
                objects.by_path.insert(path, Object::Instance(instance.name.clone()));
            }
        }
        objects
    }

    pub(super) fn daemon(&self) -> String {
        format!("{}/Vrrp", self.root)
    }

    pub(super) fn at(&self, path: &str) -> Option<&Object> {
        self.by_path.get(path)
    }

    /// Returns the D-Bus object path of an instance.
    pub(super) fn instance(&self, identity: Identity) -> Option<&str> {
        self.instance_paths.get(&identity).map(String::as_str)
    }

    /// Returns the names of the direct children of a D-Bus object path.
    pub(super) fn children(&self, path: &str) -> Vec<&str> {
        let above = format!("{}/", path.trim_end_matches('/'));
        let paths = self.by_path.range(above.clone()..).map(|(path, _)| path);
        let rests = paths.map_while(|path| path.strip_prefix(&above));
        let mut elements: Vec<&str> = rests.filter_map(|rest| rest.split('/').next()).collect();
        elements.dedup();
        elements
    }
}

#[cfg(test)]
mod tests {
    use vrrpd_model::config::{Model, Place, VrrpInstance};
    use vrrpd_model::units::{AdvertInterval, IfName, Seconds, Vrid};

    use super::*;
    use crate::bus_path::root;
    use crate::state::Description;

    /// Tests that the D-Bus object paths equal those recorded from keepalived 2.4.3.
    #[test]
    fn paths_are_those_of_keepalived() {
        let mut model = Model::default();
        let instances = [("a", 51, Some("eth0")), ("b", 52, Some("eth0.5-x")), ("c", 51, None)];
        model.instances = instances
            .map(|(name, vrid, interface)| {
                let interval = AdvertInterval::V2(Seconds::new(1).unwrap());
                let plain = VrrpInstance::with_defaults(name, Vrid::new(vrid).unwrap(), interval);
                VrrpInstance { interface: interface.and_then(IfName::new), ..plain }.into()
            })
            .into();
        let description = Description::of(&model, "node");
        let place = Place { instance: Some("lr-a".to_owned()), ..Place::default() };
        let objects = Objects::new(&root(&place), "no-thing", &description.instances);
        let instances = description.instances.iter();
        let paths: Vec<_> =
            instances.map(|one| (&*one.name, objects.instance(one.identity).unwrap())).collect();
        assert_eq!(
            paths,
            [
                ("a", "/org/keepalived/Vrrp1/lr_a/Instance/eth0/51/IPv4"),
                ("b", "/org/keepalived/Vrrp1/lr_a/Instance/eth0_5_x/52/IPv4"),
                ("c", "/org/keepalived/Vrrp1/lr_a/Instance/no_thing/51/IPv4"),
            ]
        );
        assert_eq!(objects.at("/org/keepalived/Vrrp1/lr_a/Vrrp"), Some(&Object::Daemon));
        for (path, below) in [
            ("/", &["org"][..]),
            ("/org/keepalived/Vrrp1/lr_a", &["Instance", "Vrrp"]),
            ("/org/keepalived/Vrrp1/lr_a/Instance", &["eth0", "eth0_5_x", "no_thing"]),
            ("/org/keepalived/Vrrp1/lr_a/Instance/eth0/51/IPv4", &[]),
            ("/elsewhere", &[]),
        ] {
            assert_eq!(objects.children(path), below, "{path}");
        }
    }
}

//! Dispatches D-Bus method calls. Error messages have the wording of GLib, which keepalived uses.

use std::fs;

use serde::{Deserialize, Serialize};
use vrrpd_proto::vrrp::State;

use super::introspection;
use super::message::Message;
use super::objects::{Object, Objects};
use super::wire::{Reader, Writer};

pub(super) const DAEMON: &str = "org.keepalived.Vrrp1.Vrrp";
pub(super) const INSTANCE: &str = "org.keepalived.Vrrp1.Instance";
const PROPERTIES: &str = "org.freedesktop.DBus.Properties";
const INTROSPECTABLE: &str = "org.freedesktop.DBus.Introspectable";
const PEER: &str = "org.freedesktop.DBus.Peer";

/// A command from a D-Bus client. It contains no client data: its only parameter, an instance name, comes
/// from the configuration.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum BusCommand {
    /// `PrintData`: write the `.data` dump files.
    PrintData,
    /// `PrintStats`: write the counters.
    PrintStats,
    /// `PrintStatsClear`: write the counters and reset them.
    PrintStatsClear,
    /// `SendGarp`: announce the VIPs of the instance with this name.
    Announce(String),
    /// `ReloadConfig`: reload the configuration.
    Reload,
}

/// The result of dispatching a method call.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Dispatch {
    /// Send this reply to the caller.
    Reply(Message),
    /// Forward this command to the supervisor.
    Command(BusCommand),
}

/// Returns keepalived's D-Bus number and name for a VRRP state.
pub(super) fn state(state: State) -> (u32, &'static str) {
    match state {
        State::Init => (0, "Init"),
        State::Backup => (1, "Backup"),
        State::Master => (2, "Master"),
        State::Fault => (3, "Fault"),
    }
}

/// A closure that writes the value of a D-Bus property as a variant.
type Property<'p> = Box<dyn Fn(&mut Writer) -> &mut Writer + 'p>;

/// A method call and the object that it addresses.
struct ObjectCall<'c> {
    call: &'c Message,
    object: &'c Object,
    state_of: &'c dyn Fn(&str) -> State,
}

/// Dispatches a method call. `state_of` returns the VRRP state of an instance by name.
pub(super) fn answer(call: &Message, objects: &Objects, state_of: &dyn Fn(&str) -> State) -> Dispatch {
    let object = objects.at(&call.path);
    let reply = match (call.interface.as_str(), call.member.as_str()) {
        (INTROSPECTABLE, "Introspect") => with_arguments(call, "", |_| {
            let text = introspection::document(object, &objects.children(&call.path));
            Some(Ok(Message::reply(call).with_body("s", |body| body.string(&text))))
        }),
        (PEER, "Ping") => Message::reply(call),
        (PEER, "GetMachineId") => machine_id(call),
        _ => match object {
            Some(object) => return ObjectCall { call, object, state_of }.answer(),
            None => unknown(call, &format!("Object does not exist at path “{}”", call.path)),
        },
    };
    Dispatch::Reply(reply)
}

impl ObjectCall<'_> {
    fn answer(&self) -> Dispatch {
        let call = self.call;
        let command = match (self.object, call.interface.as_str(), call.member.as_str()) {
            (Object::Daemon, DAEMON, "PrintData") => BusCommand::PrintData,
            (Object::Daemon, DAEMON, "PrintStats") => BusCommand::PrintStats,
            (Object::Daemon, DAEMON, "PrintStatsClear") => BusCommand::PrintStatsClear,
            (Object::Daemon, DAEMON, "ReloadConfig") => BusCommand::Reload,
            (Object::Instance(name), INSTANCE, "SendGarp") => BusCommand::Announce(name.clone()),
            (_, PROPERTIES, member) => return Dispatch::Reply(self.properties(member)),
            (_, interface, member) => {
                let text = if [self.interface(), PEER, INTROSPECTABLE].contains(&interface) {
                    format!("No such method “{member}”")
                } else {
                    format!("No such interface “{interface}” on object at path {}", call.path)
                };
                return Dispatch::Reply(unknown(call, &text));
            }
        };
        if call.signature.is_empty() {
            Dispatch::Command(command)
        } else {
            Dispatch::Reply(mismatch(call, ""))
        }
    }

    fn interface(&self) -> &'static str {
        match self.object {
            Object::Daemon => DAEMON,
            Object::Instance(_) => INSTANCE,
        }
    }

    fn properties(&self, member: &str) -> Message {
        let call = self.call;
        match member {
            "Get" => with_arguments(call, "ss", |values| {
                let (interface, name) = (values.string()?, values.string()?);
                Some(self.check_interface(interface).and_then(|()| {
                    let property = self.property(name);
                    let property = property.ok_or_else(|| format!("No such property “{name}”"))?;
                    Ok(Message::reply(call).with_body("v", |body| property(body)))
                }))
            }),
            "GetAll" => with_arguments(call, "s", |values| {
                let interface = values.string()?;
                Some(self.check_interface(interface).map(|()| {
                    Message::reply(call).with_body("a{sv}", |body| {
                        body.array(|entries| {
                            for name in ["Name", "State"] {
                                if let Some(property) = self.property(name) {
                                    property(entries.align(8).string(name));
                                }
                            }
                        })
                    })
                }))
            }),
            "Set" => with_arguments(call, "ssv", |values| {
                let (interface, name) = (values.string()?, values.string()?);
                Some(self.check_interface(interface).and_then(|()| {
                    let is_there = self.property(name).is_some();
                    Err(if is_there {
                        format!("Property “{name}” is not writable")
                    } else {
                        format!("No such property “{name}”")
                    })
                }))
            }),
            _ => unknown(call, &format!("No such method “{member}”")),
        }
    }

    fn check_interface(&self, interface: &str) -> Result<(), String> {
        let is_known = interface == self.interface();
        if is_known { Ok(()) } else { Err(format!("No such interface “{interface}”")) }
    }

    fn property(&self, name: &str) -> Option<Property<'_>> {
        let Object::Instance(instance) = self.object else { return None };
        match name {
            "Name" => Some(Box::new(move |to| to.signature("(s)").align(8).string(instance))),
            "State" => Some(Box::new(move |to| {
                let (number, word) = state((self.state_of)(instance));
                to.signature("(us)").align(8).number(number).string(word)
            })),
            _ => None,
        }
    }
}

/// Runs `answer` on the arguments of a call if they have `signature`. A wrong signature or an `Err` becomes
/// an `InvalidArgs` reply.
fn with_arguments(
    call: &Message,
    signature: &str,
    answer: impl FnOnce(&mut Reader<'_>) -> Option<Result<Message, String>>,
) -> Message {
    let found = if call.signature == signature { answer(&mut call.body_reader()) } else { None };
    match found {
        Some(Ok(reply)) => reply,
        Some(Err(text)) => Message::error(call, "InvalidArgs", &text),
        None => mismatch(call, signature),
    }
}

fn mismatch(call: &Message, expected: &str) -> Message {
    let text =
        format!("Type of message, “({})”, does not match expected type “({expected})”", call.signature);
    Message::error(call, "InvalidArgs", &text)
}

fn unknown(call: &Message, text: &str) -> Message {
    Message::error(call, "UnknownMethod", text)
}

fn machine_id(call: &Message) -> Message {
    let paths = ["/etc/machine-id", "/var/lib/dbus/machine-id"];
    match paths.into_iter().find_map(|file| fs::read_to_string(file).ok()) {
        Some(id) => Message::reply(call).with_body("s", |body| body.string(id.trim())),
        None => Message::error(call, "Failed", "this machine has no id"),
    }
}

#[cfg(test)]
mod tests {
    use vrrpd_model::config::{Model, VrrpInstance};
    use vrrpd_model::units::{AdvertInterval, Seconds, Vrid};

    use super::*;
    use crate::state::Description;

    const VRRP: &str = "/org/keepalived/Vrrp1/Vrrp";
    const WEB: &str = "/org/keepalived/Vrrp1/Instance/none/7/IPv4";

    /// Dispatches a method call whose arguments are all strings.
    fn dispatch(path: &str, interface: &str, member: &str, values: &[&str]) -> Dispatch {
        let mut model = Model::default();
        let interval = AdvertInterval::V2(Seconds::new(1).unwrap());
        let plain = VrrpInstance::with_defaults("web", Vrid::new(7).unwrap(), interval);
        model.instances = vec![VrrpInstance { interface: None, ..plain }.into()];
        let description = Description::of(&model, "node");
        let objects = Objects::new("/org/keepalived/Vrrp1", "none", description.instances.iter());
        let call = Message::signal(path, interface, member).with_body(&"s".repeat(values.len()), |body| {
            values.iter().fold(body, |body, value| body.string(value))
        });
        answer(&call, &objects, &|_| State::Master)
    }

    /// The expected messages were recorded from keepalived 2.4.3.
    #[test]
    fn invalid_calls_get_keepalived_s_error_messages() {
        for (path, interface, member, values, error, text) in [
            (VRRP, DAEMON, "Nope", &[][..], "UnknownMethod", "No such method “Nope”"),
            (
                VRRP,
                "a.b",
                "C",
                &[],
                "UnknownMethod",
                &format!("No such interface “a.b” on object at path {VRRP}"),
            ),
            ("/a", DAEMON, "PrintData", &[], "UnknownMethod", "Object does not exist at path “/a”"),
            (VRRP, PROPERTIES, "GetAll", &["a.b"], "InvalidArgs", "No such interface “a.b”"),
            (WEB, PROPERTIES, "Get", &[INSTANCE, "Nope"], "InvalidArgs", "No such property “Nope”"),
            (
                VRRP,
                DAEMON,
                "PrintData",
                &["x"],
                "InvalidArgs",
                "Type of message, “(s)”, does not match expected type “()”",
            ),
        ] {
            let Dispatch::Reply(reply) = dispatch(path, interface, member, values) else {
                panic!("{member} is a command")
            };
            assert_eq!(reply.error, format!("org.freedesktop.DBus.Error.{error}"), "{member}");
            assert_eq!(reply.body_reader().string(), Some(text));
        }
    }

    #[test]
    fn properties_have_the_types_that_introspection_declares() {
        let document = introspection::document(Some(&Object::Instance("web".to_owned())), &[]);
        for (name, signature) in [("Name", "(s)"), ("State", "(us)")] {
            let Dispatch::Reply(reply) = dispatch(WEB, PROPERTIES, "Get", &[INSTANCE, name]) else {
                panic!("reading {name} is not a command")
            };
            assert_eq!(reply.body_reader().signature(), Some(signature));
            assert!(document.contains(&format!("<property type=\"{signature}\" name=\"{name}\"")), "{name}");
        }
    }

    #[test]
    fn methods_map_to_commands_and_state_has_a_number_and_a_name() {
        assert_eq!(dispatch(VRRP, DAEMON, "ReloadConfig", &[]), Dispatch::Command(BusCommand::Reload));
        assert_eq!(
            dispatch(WEB, INSTANCE, "SendGarp", &[]),
            Dispatch::Command(BusCommand::Announce("web".to_owned()))
        );
        let Dispatch::Reply(reply) = dispatch(WEB, PROPERTIES, "Get", &[INSTANCE, "State"]) else {
            panic!("a property is not a command")
        };
        assert_eq!(reply.signature, "v");
        assert_eq!(reply.body, b"\x04(us)\0\0\0\x02\0\0\0\x06\0\0\0Master\0");
    }
}

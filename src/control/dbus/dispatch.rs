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

/// A command that a D-Bus client may give. Its only parameter is an instance name, which comes from the configuration.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
//=> BusCommand
pub enum BusOrder {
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
//=> Dispatch
pub(super) enum Answer {
    /// Send this reply to the caller.
    Reply(Message),
    /// Forward this command to the supervisor.
    //=> Command
    Order(BusOrder),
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

/// Writes a property as a variant.
type Property<'p> = Box<dyn Fn(&mut Writer) -> &mut Writer + 'p>;

/// A method call and the object that it addresses.
//=> ObjectCall
struct Asked<'c> {
    call: &'c Message,
    object: &'c Object,
    state_of: &'c dyn Fn(&str) -> State,
}

/// Dispatches a method call. `state_of` returns the VRRP state of an instance by name.
pub(super) fn answer(call: &Message, objects: &Objects, state_of: &dyn Fn(&str) -> State) -> Answer {
    let object = objects.at(&call.path);
    let reply = match (call.interface.as_str(), call.member.as_str()) {
        (INTROSPECTABLE, "Introspect") => expecting(call, "", |_| {
            let text = introspection::document(object, &objects.below(&call.path));
            Some(Ok(Message::reply(call).with("s", |body| body.string(&text))))
        }),
        (PEER, "Ping") => Message::reply(call),
        (PEER, "GetMachineId") => machine_id(call),
        _ => match object {
            Some(object) => return Asked { call, object, state_of }.answer(),
            None => unknown(call, &format!("Object does not exist at path “{}”", call.path)),
        },
    };
    Answer::Reply(reply)
}

impl Asked<'_> {
    fn answer(&self) -> Answer {
        let call = self.call;
        let command = match (self.object, call.interface.as_str(), call.member.as_str()) {
            (Object::Daemon, DAEMON, "PrintData") => BusOrder::PrintData,
            (Object::Daemon, DAEMON, "PrintStats") => BusOrder::PrintStats,
            (Object::Daemon, DAEMON, "PrintStatsClear") => BusOrder::PrintStatsClear,
            (Object::Daemon, DAEMON, "ReloadConfig") => BusOrder::Reload,
            (Object::Instance(name), INSTANCE, "SendGarp") => BusOrder::Announce(name.clone()),
            (_, PROPERTIES, member) => return Answer::Reply(self.properties(member)),
            (_, interface, member) => {
                let text = if [self.interface(), PEER, INTROSPECTABLE].contains(&interface) {
                    format!("No such method “{member}”")
                } else {
                    format!("No such interface “{interface}” on object at path {}", call.path)
                };
                return Answer::Reply(unknown(call, &text));
            }
        };
        if call.signature.is_empty() { Answer::Order(command) } else { Answer::Reply(mismatch(call, "")) }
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
            "Get" => expecting(call, "ss", |values| {
                let (interface, name) = (values.string()?, values.string()?);
                Some(self.is_known(interface).and_then(|()| {
                    let property = self.property(name);
                    let property = property.ok_or_else(|| format!("No such property “{name}”"))?;
                    Ok(Message::reply(call).with("v", |body| property(body)))
                }))
            }),
            "GetAll" => expecting(call, "s", |values| {
                let interface = values.string()?;
                Some(self.is_known(interface).map(|()| {
                    Message::reply(call).with("a{sv}", |body| {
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
            "Set" => expecting(call, "ssv", |values| {
                let (interface, name) = (values.string()?, values.string()?);
                Some(self.is_known(interface).and_then(|()| {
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

    //=> check_interface
    fn is_known(&self, interface: &str) -> Result<(), String> {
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
//=> with_arguments
fn expecting(
    call: &Message,
    signature: &str,
    answer: impl FnOnce(&mut Reader<'_>) -> Option<Result<Message, String>>,
) -> Message {
    let found = if call.signature == signature { answer(&mut call.values()) } else { None };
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
        Some(id) => Message::reply(call).with("s", |body| body.string(id.trim())),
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
    //=> dispatch
    fn say(path: &str, interface: &str, member: &str, values: &[&str]) -> Answer {
        let mut model = Model::default();
        let interval = AdvertInterval::V2(Seconds::new(1).unwrap());
        let plain = VrrpInstance::with_defaults("web", Vrid::new(7).unwrap(), interval);
        model.instances = vec![VrrpInstance { interface: None, ..plain }.into()];
        let description = Description::of(&model, "node");
        let objects = Objects::of("/org/keepalived/Vrrp1", "none", description.instances.iter());
        let call = Message::signal(path, interface, member).with(&"s".repeat(values.len()), |body| {
            values.iter().fold(body, |body, value| body.string(value))
        });
        answer(&call, &objects, &|_| State::Master)
    }

    /// The expected messages were recorded from keepalived 2.4.3.
    #[test]
    //=> invalid_calls_get_keepalived_s_error_messages
    fn what_cannot_be_answered_is_refused_in_the_words_of_keepalived() {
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
            let Answer::Reply(reply) = say(path, interface, member, values) else {
                panic!("{member} is a command")
            };
            assert_eq!(reply.error, format!("org.freedesktop.DBus.Error.{error}"), "{member}");
            assert_eq!(reply.values().string(), Some(text));
        }
    }

    #[test]
    fn properties_have_the_types_that_introspection_declares() {
        let document = introspection::document(Some(&Object::Instance("web".to_owned())), &[]);
        for (name, signature) in [("Name", "(s)"), ("State", "(us)")] {
            let Answer::Reply(reply) = say(WEB, PROPERTIES, "Get", &[INSTANCE, name]) else {
                panic!("reading {name} is not a command")
            };
            assert_eq!(reply.values().signature(), Some(signature));
            assert!(document.contains(&format!("<property type=\"{signature}\" name=\"{name}\"")), "{name}");
        }
    }

    #[test]
    //=> methods_map_to_commands_and_state_has_a_number_and_a_name
    fn an_order_is_what_its_name_says_and_a_state_has_number_and_word() {
        assert_eq!(say(VRRP, DAEMON, "ReloadConfig", &[]), Answer::Order(BusOrder::Reload));
        assert_eq!(say(WEB, INSTANCE, "SendGarp", &[]), Answer::Order(BusOrder::Announce("web".to_owned())));
        let Answer::Reply(reply) = say(WEB, PROPERTIES, "Get", &[INSTANCE, "State"]) else {
            panic!("a property is not a command")
        };
        assert_eq!(reply.signature, "v");
        assert_eq!(reply.body, b"\x04(us)\0\0\0\x02\0\0\0\x06\0\0\0Master\0");
    }
}

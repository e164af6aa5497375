//! What would impair a node as MASTER, as nodes report it to each other.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Something that is failing on a node. It omits the cause, which can quote the output of a script.
///
/// The `Display` text is also the serialized form. Released versions compare those texts, so they never change.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub enum Failure {
    Check(String),
    Interface(String),
    TrackedFile(String),
    TrackedProcess(String),
    BfdSession(String),
    Service(String),
    Forwarding,
    /// The kernel's IPVS table cannot serve this virtual server.
    IpvsService(String),
    /// This virtual server has no quorum.
    Quorum(String),
    Etcd,
    /// The other nodes could not fence this master.
    FenceDevice,
    /// Only the etcd lease keeps this backup from becoming a second master.
    AdvertReception,
    /// The description of a FAULT, or an entry that this version does not understand.
    Other(String),
}

impl Failure {
    /// Returns the free text, so that it can be bounded and escaped.
    pub fn text_mut(&mut self) -> Option<&mut String> {
        match self {
            Self::Check(text)
            | Self::Interface(text)
            | Self::TrackedFile(text)
            | Self::TrackedProcess(text)
            | Self::BfdSession(text)
            | Self::Service(text)
            | Self::IpvsService(text)
            | Self::Quorum(text)
            | Self::Other(text) => Some(text),
            Self::Forwarding | Self::Etcd | Self::FenceDevice | Self::AdvertReception => None,
        }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Check(name) => write!(f, "check {name}"),
            Self::Interface(name) => write!(f, "interface {name}"),
            Self::TrackedFile(name) => write!(f, "tracked file {name}"),
            Self::TrackedProcess(name) => write!(f, "tracked process {name}"),
            Self::BfdSession(name) => write!(f, "BFD session {name}"),
            Self::Service(name) => write!(f, "service {name}"),
            Self::Forwarding => f.write_str("IP forwarding"),
            Self::IpvsService(name) => write!(f, "IPVS service {name}"),
            Self::Quorum(name) => write!(f, "virtual server {name}"),
            Self::Etcd => f.write_str("access to etcd"),
            Self::FenceDevice => f.write_str("the fence device"),
            Self::AdvertReception => f.write_str("the reception of adverts"),
            Self::Other(text) => f.write_str(text),
        }
    }
}

impl From<Failure> for String {
    fn from(failure: Failure) -> Self {
        failure.to_string()
    }
}

impl From<String> for Failure {
    fn from(text: String) -> Self {
        let named: [fn(String) -> Self; 8] = [
            Self::Check,
            Self::Interface,
            Self::TrackedFile,
            Self::TrackedProcess,
            Self::BfdSession,
            Self::Service,
            Self::IpvsService,
            Self::Quorum,
        ];
        for variant in named {
            let prefix = variant(String::new()).to_string();
            if let Some(name) = text.strip_prefix(&prefix) {
                return variant(name.to_owned());
            }
        }

        let unnamed = [Self::Forwarding, Self::Etcd, Self::FenceDevice, Self::AdvertReception];
        unnamed.into_iter().find(|failure| failure.to_string() == text).unwrap_or(Self::Other(text))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_texts_of_released_versions_are_read_and_written() {
        for (text, failure) in [
            ("check a b", Failure::Check("a b".into())),
            ("interface eth0", Failure::Interface("eth0".into())),
            ("tracked file a", Failure::TrackedFile("a".into())),
            ("tracked process a", Failure::TrackedProcess("a".into())),
            ("BFD session a", Failure::BfdSession("a".into())),
            ("service a", Failure::Service("a".into())),
            ("IP forwarding", Failure::Forwarding),
            ("IPVS service fwmark:3", Failure::IpvsService("fwmark:3".into())),
            ("virtual server fwmark:3", Failure::Quorum("fwmark:3".into())),
            ("access to etcd", Failure::Etcd),
            ("the fence device", Failure::FenceDevice),
            ("the reception of adverts", Failure::AdvertReception),
            ("checksum", Failure::Other("checksum".into())),
        ] {
            assert_eq!(failure.to_string(), text);
            assert_eq!(Failure::from(text.to_owned()), failure);
        }
    }
}

//! Virtual servers on their way between processes. Most of those who hear of them only need to know whom they serve, and there
//! may be thousands: of such a one nothing else is sent.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{Service, VirtualServer};

/// One of them.
#[derive(Serialize, Deserialize)]
enum Sent<S> {
    Whole(S),
    Of(Service),
}

struct Received(VirtualServer);

impl<'de> Deserialize<'de> for Received {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Self(match Sent::deserialize(deserializer)? {
            Sent::Whole(server) => server,
            Sent::Of(service) => VirtualServer::of(service),
        }))
    }
}

pub(in crate::config) fn serialize<S: Serializer>(
    servers: &[VirtualServer],
    serializer: S,
) -> Result<S::Ok, S::Error> {
    if serializer.is_human_readable() {
        // Another version may read it.
        return servers.serialize(serializer);
    }
    serializer.collect_seq(servers.iter().map(|server| {
        let placeholder = VirtualServer::of(server.service.clone());
        if *server == placeholder { Sent::Of(placeholder.service) } else { Sent::Whole(server) }
    }))
}

pub(in crate::config) fn deserialize<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Vec<VirtualServer>, D::Error> {
    if deserializer.is_human_readable() {
        return Vec::deserialize(deserializer);
    }
    let received = Vec::<Received>::deserialize(deserializer)?;
    Ok(received.into_iter().map(|Received(server)| server).collect())
}

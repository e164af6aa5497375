//! Describes the progress of `drain_connections`.

use crate::api::{Drain, DrainRole};

/// Returns a phrase that can follow "NAME is", such as "draining 3 TCP connections, 42 s left".
pub fn describe_drain(drain: &Drain) -> String {
    let seconds = drain.seconds_left;
    if drain.role == DrainRole::Forwarding {
        let predecessor =
            drain.predecessor.map_or("the previous master".to_owned(), |address| address.to_string());
        let limit = if drain.has_limit { format!(" for at most {seconds} s") } else { String::new() };
        return format!("forwarding the TCP connections of {predecessor}{limit}");
    }

    let connections = match drain.connections {
        None => "TCP connections".to_owned(),
        Some(1) => "1 TCP connection".to_owned(),
        Some(count) => format!("{count} TCP connections"),
    };
    if drain.has_limit {
        format!("draining {connections}, {seconds} s left")
    } else {
        format!("draining {connections}, without a time limit")
    }
}

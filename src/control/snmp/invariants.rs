//! A property test: any bytes from an AgentX master agent get a well-formed response or none.

use super::message::{HEADER_LEN, Header, Request};
use super::response::respond;
use crate::mib::objects::{Objects, Table};
use crate::mib::value::Value;
use crate::mib::variable::Variable;

/// Decodes `bytes` as an AgentX header and payload, and checks the response.
///
/// # Panics
/// The response is malformed.
fn hold(bytes: &[u8]) {
    let Some(header) = bytes.first_chunk::<HEADER_LEN>().and_then(Header::read) else { return };
    // Use all remaining bytes as the payload, whatever length the header declares.
    let Some(request) = Request::read(&header, &bytes[HEADER_LEN..]) else { return };
    let resolve = |variable: &Variable| (*variable == Variable::State(1)).then_some(Value::Integer(2));
    let Some(response) = respond(header.ids, &request, &objects(), &resolve) else { return };
    let encoded = response.finish();
    let read = encoded.first_chunk::<HEADER_LEN>().and_then(Header::read);
    assert!(read.is_none_or(|read| read.ids == header.ids && read.length == encoded.len() - HEADER_LEN));
    assert!(encoded.len().is_multiple_of(4), "everything is padded");
}

fn objects() -> Objects {
    let mut node = Table::new(&[1, 3, 6, 1]);
    node.row(&[0]).text(1, "node");
    let mut instances = Table::new(&[1, 3, 6, 1, 4, 1]);
    for index in 0..3 {
        instances.row(&[index]).dynamic(2, Variable::State(index)).gauge(4, index);
    }
    Objects::new(vec![node, instances])
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn any_request_gets_a_well_formed_response_or_none(
            kind in 0_u8..20, flags: u8, names in prop::collection::vec(prop::collection::vec(0_u32..8, 0..9), 0..6),
            rest in prop::collection::vec(any::<u8>(), 0..40),
        ) {
            let mut bytes = vec![1, kind, flags, 0];
            bytes.extend([0; 16]);
            for name in names {
                bytes.extend([u8::try_from(name.len()).unwrap(), rest.first().copied().unwrap_or_default() % 5, 1, 0]);
                let number = |number: u32| if flags & 0x10 == 0 { number.to_le_bytes() } else { number.to_be_bytes() };
                bytes.extend(name.into_iter().flat_map(number));
            }
            bytes.extend(rest);
            hold(&bytes);
        }
    }
}

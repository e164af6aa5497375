//! The body of `GET /v1/connections`: a [`ConnectionList`] in the postcard format.

use std::fmt;

use vrrpd_proto::tickle::{ConnectionList, InvalidList};

/// This node's list, as the other nodes get it.
pub(crate) struct EncodedList {
    id: u64,
    bytes: Vec<u8>,
}

impl EncodedList {
    pub(crate) fn new(list: &ConnectionList) -> Option<Self> {
        Some(Self { id: list.id(), bytes: postcard::to_stdvec(list).ok()? })
    }

    pub(crate) fn id(&self) -> u64 {
        self.id
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        &self.bytes
    }
}

impl fmt::Debug for EncodedList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "list {} of {} bytes", self.id, self.bytes.len())
    }
}

/// Decodes and validates another node's list.
pub fn decode(body: &[u8]) -> Result<ConnectionList, InvalidList> {
    let Ok((list, [])) = postcard::take_from_bytes::<ConnectionList>(body) else {
        return Err(InvalidList::Malformed);
    };
    list.validate()?;
    Ok(list)
}

#[cfg(test)]
mod tests {
    use vrrpd_proto::tickle::Connection;

    use super::*;

    /// A list with the ID 7, without a link for 192.0.2.100, and a connection from 192.0.2.9:4000 to its port 80.
    const FORMAT_1: &[u8] =
        b"\x07\x01\x00\xc0\x00\x02\x64\x01\x00\xc0\x00\x02\x64\x08\x00\x50\x0f\xa0\xc0\x00\x02\x09";

    #[test]
    fn the_format_is_stable_and_only_a_whole_list_is_accepted() {
        let vip = [192, 0, 2, 100];
        let connection = Connection { remote: ([192, 0, 2, 9], 4000).into(), local: (vip, 80).into() };
        let list = ConnectionList::new(7, vec![vip.into()], &[connection]);
        assert_eq!(EncodedList::new(&list).unwrap().bytes(), FORMAT_1);
        assert_eq!(decode(FORMAT_1), Ok(list));

        for length in 0..FORMAT_1.len() {
            assert_eq!(decode(&FORMAT_1[..length]), Err(InvalidList::Malformed), "{length} bytes");
        }
        assert_eq!(decode(&[FORMAT_1, &[0]].concat()), Err(InvalidList::Malformed));
    }
}

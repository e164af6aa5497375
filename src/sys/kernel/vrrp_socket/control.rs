//! Control messages for `sendmsg`, laid out in a buffer of fixed size so that sending allocates nothing.

/// Size of `struct cmsghdr`: a `size_t` length, the level and the type.
const HEADER: usize = size_of::<usize>() + 2 * size_of::<i32>();
/// Size of the buffer for `sendmsg` control messages: enough for an `in6_pktinfo` and one integer.
const CAPACITY: usize = 2 * HEADER + 24 + 8;

/// The `sendmsg` control messages (ancillary data) of one outgoing packet.
pub(super) struct Control {
    bytes: [u8; CAPACITY],
    used: usize,
}

impl Control {
    pub(super) const fn new() -> Self {
        Self { bytes: [0; CAPACITY], used: 0 }
    }

    /// Appends a control message. One that does not fit is a bug in the caller, and is omitted.
    pub(super) fn push(&mut self, level: i32, kind: i32, data: &[u8]) {
        let length = HEADER + data.len();
        let space = length.next_multiple_of(size_of::<usize>());
        debug_assert!(self.used + space <= CAPACITY, "control messages exceed the buffer");
        let Some(message) = self.bytes.get_mut(self.used..self.used + space) else { return };

        let (header, body) = message.split_at_mut(HEADER);
        let (size, rest) = header.split_at_mut(size_of::<usize>());
        size.copy_from_slice(&length.to_ne_bytes());
        rest[..4].copy_from_slice(&level.to_ne_bytes());
        rest[4..].copy_from_slice(&kind.to_ne_bytes());
        body[..data.len()].copy_from_slice(data);
        self.used += space;
    }

    pub(super) fn bytes(&self) -> &[u8] {
        &self.bytes[..self.used]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_layout_matches_the_cmsg_macros() {
        let mut control = Control::new();
        control.push(libc::IPPROTO_IPV6, libc::IPV6_PKTINFO, &[7; 20]);
        control.push(libc::IPPROTO_IPV6, libc::IPV6_HOPLIMIT, &64i32.to_ne_bytes());
        let spaces =
            [nix::sys::socket::cmsg_space::<libc::in6_pktinfo>(), nix::sys::socket::cmsg_space::<i32>()];
        assert_eq!(control.bytes().len(), spaces.iter().sum::<usize>());
        let second = &control.bytes()[spaces[0]..];
        assert_eq!(second[..size_of::<usize>()], (HEADER + 4).to_ne_bytes());
        assert_eq!(second[HEADER..HEADER + 4], 64i32.to_ne_bytes());
        assert_eq!(control.bytes()[HEADER..HEADER + 20], [7; 20]);
    }
}

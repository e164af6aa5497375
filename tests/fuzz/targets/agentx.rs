//! What an SNMP master agent sends to the AgentX subagent, which serves the real MIBs.
//!
//! If the first byte is `o`, the rest starts with the responses to Open and Register. Otherwise those succeed.

use vrrpd_control::Agent;

use super::node::SERVICE;
use super::support::{block_on, exchange};

const HEADER_LEN: usize = 20;
const MAX_PAYLOAD_LEN: usize = 128 * 1024;

pub(super) fn run(input: &[u8]) {
    let Some((kind, pdus)) = input.split_first() else { return };
    let accepted = if *kind == b'o' { 0 } else { 8 };
    let input: Vec<u8> = (1..=accepted).flat_map(success).chain(pdus.iter().copied()).collect();
    let mut agent = Agent::new(SERVICE.with(Clone::clone));
    let output = block_on(exchange(&input, async |stream| match agent.open(stream).await {
        Ok(mut session) => assert!(agent.serve(&mut session).await.is_err(), "the stream has ended"),
        Err(error) => assert_eq!(accepted, 0, "{error}"),
    }));
    let mut rest = &output[..];
    while let Some((header, after)) = rest.split_first_chunk::<HEADER_LEN>() {
        let length = u32::from_be_bytes(*header.last_chunk().unwrap()) as usize;
        assert!(header[0] == 1 && length.is_multiple_of(4) && length <= MAX_PAYLOAD_LEN, "{header:?}");
        rest = &after[length..];
    }
    assert!(rest.is_empty(), "the last PDU is incomplete");
}

/// Returns a Response PDU without an error.
fn success(packet_id: u32) -> impl Iterator<Item = u8> {
    [0x0112_1000, 1, packet_id, packet_id, 8, 0, 0].into_iter().flat_map(u32::to_be_bytes)
}

//! Tests of AgentX responses. The request bytes were captured from net-snmp 5.9.3.

use super::*;
use crate::mib::objects::Table;
use crate::mib::value::Value;
use crate::mib::variable::Variable;
use crate::snmp::message::{HEADER_LEN, Header};

const K: [u32; 9] = [1, 3, 6, 1, 4, 1, 9586, 100, 5];

fn bytes(hex: &str) -> Vec<u8> {
    let digits: Vec<u8> =
        hex.chars().filter_map(|c| c.to_digit(16)).map(|d| u8::try_from(d).unwrap()).collect();
    digits.chunks(2).map(|pair| pair[0] << 4 | pair[1]).collect()
}

fn read(hex: &str) -> (Header, Request) {
    let bytes = bytes(hex);
    let header = Header::read(bytes.first_chunk().unwrap()).unwrap();
    assert_eq!(header.length, bytes.len() - HEADER_LEN);
    let request = Request::read(&header, &bytes[HEADER_LEN..]).unwrap();
    (header, request)
}

fn objects() -> Objects {
    let mut daemon = Table::new(&[&K[..], &[1]].concat());
    daemon.row(&[0]).text(2, "n");
    let mut instances = Table::new(&[&K[..], &[2, 3, 1]].concat());
    instances.row(&[1]).text(2, "a2").gauge(3, 51).dynamic(4, Variable::State(0));
    Objects::new(vec![instances, daemon])
}

/// Returns the encoded response to `request`, without its header.
fn response_to(request: &Request) -> Vec<u8> {
    let resolve: Resolver<'_> = &|variable| (*variable == Variable::State(0)).then_some(Value::Integer(2));
    respond(PduIds::default(), request, &objects(), resolve).unwrap().finish().split_off(HEADER_LEN)
}

#[test]
fn get_returns_the_value_of_an_oid() {
    let (header, request) = read(
        "0105080010000000610b0000620b00002800000000000000
         070400000100000072250000640000000500000001000000020000000000000000000000",
    );
    assert_eq!(header.ids, PduIds { session: 16, transaction: 0xb61, packet: 0xb62 });
    let oid = [&K[..], &[1, 2, 0]].concat();
    assert_eq!(request, Request::Get(vec![Range { start: oid.clone(), includes_start: false, end: vec![] }]));
    let response = Message::response(PduIds::default(), 0, 0).value(&oid, &"n".into());
    assert_eq!(response_to(&request), response.finish()[HEADER_LEN..]);
    // No error, then an octet string with an OID of 12 sub-identifiers. Its value is one byte, padded to
    // four.
    let expected = bytes("00000000 00000000 0004 0000 0c000000");
    assert_eq!(response_to(&request)[..16], expected);
    assert!(response_to(&request).ends_with(&[0, 0, 0, 1, b'n', 0, 0, 0]));
}

#[test]
fn get_next_stays_within_the_range() {
    let (_, request) = read(
        "0106080010000000660b0000670b0000840000000000000006040000010000007225000064000000050000000100000002000000
         06040000010000007225000064000000050000000100000003000000
         080400000100000072250000640000000500000002000000030000000100000002000000
         080400000100000072250000640000000500000002000000030000000100000003000000",
    );
    let name = |rest: &[u32]| [&K[..], rest].concat();
    let response = Message::response(PduIds::default(), 0, 0)
        .value(&name(&[1, 2, 0]), &"n".into())
        .value(&name(&[2, 3, 1, 2, 1]), &"a2".into());
    assert_eq!(response_to(&request), response.finish()[HEADER_LEN..]);
    let (_, request) = read(
        "0106080010000000660b0000680b000050000000000000000904000001000000722500006400000005000000020000000300000001
         0000000200000001000000080400000100000072250000640000000500000002000000030000000100000003000000",
    );
    let response =
        Message::response(PduIds::default(), 0, 0).exception(&name(&[2, 3, 1, 2, 1]), Exception::EndOfView);
    assert_eq!(response_to(&request), response.finish()[HEADER_LEN..]);
}

#[test]
fn missing_objects_are_reported_and_set_is_rejected() {
    let from = |start: &[u32]| Range { start: start.to_vec(), includes_start: false, end: vec![] };
    let get = Request::Get(vec![from(&[&K[..], &[1, 99, 0]].concat()), from(&[&K[..], &[1, 2, 1]].concat())]);
    let response = Message::response(PduIds::default(), 0, 0)
        .exception(&[&K[..], &[1, 99, 0]].concat(), Exception::NoSuchObject)
        .exception(&[&K[..], &[1, 2, 1]].concat(), Exception::NoSuchInstance);
    assert_eq!(response_to(&get), response.finish()[HEADER_LEN..]);
    assert_eq!(response_to(&Request::Other(Kind::TEST_SET)), bytes("00000000 0011 0001"));
}

#[test]
fn get_bulk_stops_at_the_repetition_count_or_the_end_of_the_mib() {
    let from = |rest: &[u32]| Range { start: [&K[..], rest].concat(), includes_start: false, end: vec![] };
    let ranges = vec![from(&[1]), from(&[2])];
    let name = |rest: &[u32]| [&K[..], rest].concat();
    let response = Message::response(PduIds::default(), 0, 0)
        .value(&name(&[1, 2, 0]), &"n".into())
        .value(&name(&[2, 3, 1, 2, 1]), &"a2".into())
        .value(&name(&[2, 3, 1, 3, 1]), &Value::Gauge(51));
    assert_eq!(
        response_to(&Request::GetBulk { non_repeaters: 1, repetitions: 2, ranges: ranges.clone() }),
        response.finish()[HEADER_LEN..]
    );
    let all = response_to(&Request::GetBulk { non_repeaters: 0, repetitions: 65_535, ranges });
    assert!(all.len() < 1000, "the response stops at the end of the MIB: {}", all.len());
}

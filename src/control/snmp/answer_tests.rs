//! The requests are those of net-snmp 5.9.3, as they came over its socket.

use super::*;
use crate::snmp::message::{HEADER, Header};
use crate::snmp::objects::{Fact, Table};

const K: [u32; 9] = [1, 3, 6, 1, 4, 1, 9586, 100, 5];

fn bytes(hex: &str) -> Vec<u8> {
    let digits: Vec<u8> =
        hex.chars().filter_map(|c| c.to_digit(16)).map(|d| u8::try_from(d).unwrap()).collect();
    digits.chunks(2).map(|pair| pair[0] << 4 | pair[1]).collect()
}

fn read(hex: &str) -> (Header, Request) {
    let bytes = bytes(hex);
    let header = Header::read(bytes.first_chunk().unwrap()).unwrap();
    assert_eq!(header.length, bytes.len() - HEADER);
    let request = Request::read(&header, &bytes[HEADER..]).unwrap();
    (header, request)
}

fn objects() -> Objects {
    let mut daemon = Table::new(&[&K[..], &[1]].concat());
    daemon.row(&[0]).text(2, "n");
    let mut instances = Table::new(&[&K[..], &[2, 3, 1]].concat());
    instances.row(&[1]).text(2, "a2").number(3, 51).asked(4, Fact::State(0));
    Objects::new(vec![instances, daemon])
}

/// What would be sent, without the header.
fn answered(request: &Request) -> Vec<u8> {
    let facts: Facts<'_> = &|fact| (*fact == Fact::State(0)).then_some(Value::Integer(2));
    answer(Label::default(), request, &objects(), facts).unwrap().done().split_off(HEADER)
}

#[test]
fn a_value_is_told_by_its_name() {
    let (header, request) = read(
        "0105080010000000610b0000620b00002800000000000000
         070400000100000072250000640000000500000001000000020000000000000000000000",
    );
    assert_eq!(header.label, Label { session: 16, transaction: 0xb61, packet: 0xb62 });
    let asked = [&K[..], &[1, 2, 0]].concat();
    assert_eq!(
        request,
        Request::Get(vec![Range { start: asked.clone(), includes_start: false, end: vec![] }])
    );
    let said = Message::response(Label::default(), 0, 0).value(&asked, &"n".into());
    assert_eq!(answered(&request), said.done()[HEADER..]);
    // No error, then an octet string with a name of 12 numbers, which has one byte and three for the padding.
    let expected = bytes("00000000 00000000 0004 0000 0c000000");
    assert_eq!(answered(&request)[..16], expected);
    assert!(answered(&request).ends_with(&[0, 0, 0, 1, b'n', 0, 0, 0]));
}

#[test]
fn what_comes_next_stays_within_the_range() {
    let (_, request) = read(
        "0106080010000000660b0000670b0000840000000000000006040000010000007225000064000000050000000100000002000000
         06040000010000007225000064000000050000000100000003000000
         080400000100000072250000640000000500000002000000030000000100000002000000
         080400000100000072250000640000000500000002000000030000000100000003000000",
    );
    let name = |rest: &[u32]| [&K[..], rest].concat();
    let said = Message::response(Label::default(), 0, 0)
        .value(&name(&[1, 2, 0]), &"n".into())
        .value(&name(&[2, 3, 1, 2, 1]), &"a2".into());
    assert_eq!(answered(&request), said.done()[HEADER..]);
    let (_, request) = read(
        "0106080010000000660b0000680b000050000000000000000904000001000000722500006400000005000000020000000300000001
         0000000200000001000000080400000100000072250000640000000500000002000000030000000100000003000000",
    );
    let said = Message::response(Label::default(), 0, 0).nothing(&name(&[2, 3, 1, 2, 1]), Nothing::EndOfView);
    assert_eq!(answered(&request), said.done()[HEADER..]);
}

#[test]
fn what_there_is_not_is_said_and_nothing_can_be_set() {
    let from = |start: &[u32]| Range { start: start.to_vec(), includes_start: false, end: vec![] };
    let get = Request::Get(vec![from(&[&K[..], &[1, 99, 0]].concat()), from(&[&K[..], &[1, 2, 1]].concat())]);
    let said = Message::response(Label::default(), 0, 0)
        .nothing(&[&K[..], &[1, 99, 0]].concat(), Nothing::NoSuchObject)
        .nothing(&[&K[..], &[1, 2, 1]].concat(), Nothing::NoSuchInstance);
    assert_eq!(answered(&get), said.done()[HEADER..]);
    assert_eq!(answered(&Request::Test), bytes("00000000 0011 0001"));
}

#[test]
fn a_bulk_has_as_many_of_each_as_wanted_or_as_there_are() {
    let from = |rest: &[u32]| Range { start: [&K[..], rest].concat(), includes_start: false, end: vec![] };
    let ranges = vec![from(&[1]), from(&[2])];
    let name = |rest: &[u32]| [&K[..], rest].concat();
    let said = Message::response(Label::default(), 0, 0)
        .value(&name(&[1, 2, 0]), &"n".into())
        .value(&name(&[2, 3, 1, 2, 1]), &"a2".into())
        .value(&name(&[2, 3, 1, 3, 1]), &Value::Gauge(51));
    assert_eq!(
        answered(&Request::GetBulk { once: 1, times: 2, ranges: ranges.clone() }),
        said.done()[HEADER..]
    );
    let all = answered(&Request::GetBulk { once: 0, times: 65_535, ranges });
    assert!(all.len() < 1000, "it ends where there is nothing more: {}", all.len());
}

//! Endpoint selection, timeouts and host names, against local mock servers.

use std::net::{Ipv4Addr, TcpListener};
use std::thread;

use vrrpd_model::config::{StoreAccess, StoreLoss};

use super::*;

pub(crate) const HEADER: &str = r#"{"header":{"cluster_id":"1"}}"#;
const RANGE: &str = "/v3/kv/range";

/// Starts a server that passes each request to `respond`, which returns the status and the body.
pub(crate) fn serve(mut respond: impl FnMut(&str) -> (u16, String) + Send + 'static) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let mut request = [0; 4096];
            let length = stream.read(&mut request).unwrap_or_default();
            let (status, body) = respond(&String::from_utf8_lossy(&request[..length]));
            let _ = write!(stream, "HTTP/1.0 {status} so\r\n\r\n{body}");
        }
    });
    address
}

fn server(status: u16, body: &'static str) -> SocketAddr {
    serve(move |_| (status, body.to_owned()))
}

/// Returns etcd settings for `servers`, with a lease TTL so long that a busy machine causes no timeouts.
fn store(servers: &[SocketAddr]) -> LeaseStore {
    let (ttl, access) = (Duration::from_secs(60), StoreAccess::default());
    LeaseStore { servers: servers.to_vec(), hosts: Vec::new(), ttl, on_loss: StoreLoss::Release, access }
}

fn begin(store: LeaseStore, resolver: Resolver, known: &HostAddresses) -> Transport {
    let store = Arc::new(store);
    let mut transport = Transport::new(store.clone(), None, resolver);
    transport.begin(&store, known, None, Timeouts::for_ttl(store.ttl), true);
    transport
}

pub(crate) fn transport(servers: &[SocketAddr]) -> Transport {
    begin(store(servers), Resolver::new(), &HostAddresses::new())
}

/// Returns an etcd transport for the host name `etcd.test.`, with `known` as its cached DNS addresses.
fn named(port: u16, known: &[Ipv4Addr], resolver: Resolver) -> Transport {
    let name = "etcd.test.".to_owned();
    let known = [(name.clone(), known.iter().map(|ip| (*ip).into()).collect())].into();
    begin(LeaseStore { hosts: vec![HostPort { name, port }], ..store(&[]) }, resolver, &known)
}

#[test]
fn an_endpoint_that_is_not_etcd_is_skipped_and_not_tried_first_again() {
    let good = server(200, HEADER);
    for (status, body) in [(302, ""), (404, "404 page not found"), (400, "{}"), (200, "<html>"), (500, "")] {
        let bad = server(status, body);
        let mut both = transport(&[bad, good]);
        assert!(both.post(RANGE, "{}", None).is_ok(), "{status} {body}");
        assert_eq!(both.endpoints[0].address, good, "{status} {body}");
        assert!(transport(&[bad]).post(RANGE, "{}", None).is_err(), "{status} {body}");
    }
}

#[test]
fn a_query_ends_before_the_worker_gives_up_on_it() {
    // The kernel accepts the connections, but nothing reads from them.
    let silent = [(); 5].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let servers = silent.each_ref().map(|listener| listener.local_addr().unwrap());
    let (ttl, began) = (Duration::from_secs(6), kernel::now());
    let mut transport = begin(LeaseStore { ttl, ..store(&servers) }, Resolver::new(), &HostAddresses::new());
    let error = transport.post(RANGE, "{}", None).unwrap_err().to_string();
    let took = kernel::now().since(began);
    assert!(took >= transport.timeouts.total() && took < transport.timeouts.hang(), "{took:?}");
    assert!(error.starts_with(&transport.endpoints[4].to_string()), "{error}");
    assert_ne!(transport.endpoints[0].address, servers[0], "the next query starts at an untried endpoint");
}

#[test]
fn a_long_ttl_tolerates_slow_responses() {
    let slow = serve(|_| {
        thread::sleep(Duration::from_secs(2));
        (200, HEADER.to_owned())
    });
    assert!(transport(&[slow]).post("/v3/lease/grant", "{}", None).is_ok());
}

#[test]
fn the_error_of_a_running_member_is_reported_rather_than_that_of_a_dead_one() {
    // A bound socket that does not listen refuses connections, and keeps other tests from reusing its port.
    let socket = socket2::Socket::new(socket2::Domain::IPV4, socket2::Type::STREAM, None).unwrap();
    socket.bind(&SocketAddr::from((Ipv4Addr::LOCALHOST, 0)).into()).unwrap();
    let dead = socket.local_addr().unwrap().as_socket().unwrap();
    let running = server(503, r#"{"error":"etcdserver: no leader"}"#);
    let error = transport(&[running, dead]).post(RANGE, "{}", None).unwrap_err().to_string();
    assert_eq!(error, format!("{running}: etcdserver: no leader"));
}

#[test]
fn another_cluster_is_rejected_unless_the_query_names_none() {
    let (one, other) = (server(200, HEADER), server(200, r#"{"header":{"cluster_id":"2"}}"#));
    let mut transport = transport(&[one, other]);
    assert!(transport.post(RANGE, "{}", None).is_ok());
    transport.endpoints.rotate_left(1);
    assert!(transport.post(RANGE, "{}", None).is_ok());
    assert_eq!(transport.endpoints[0].address, one);
    for (cluster, is_accepted) in [(Some(1), false), (None, true)] {
        transport.begin(&Arc::new(store(&[other])), &HostAddresses::new(), cluster, transport.timeouts, true);
        assert_eq!(transport.post(RANGE, "{}", None).is_ok(), is_accepted);
    }
    assert_eq!(transport.cluster(), Some(2));
}

#[test]
fn every_current_address_of_a_name_is_tried_with_the_name_in_the_host_header() {
    let port = serve(|request| {
        (if request.contains("\r\nHost: etcd.test:") { 200 } else { 421 }, HEADER.to_owned())
    })
    .port();
    let resolver = || Resolver::with_lookup(|_| Ok(vec![[127, 0, 0, 2].into(), [127, 0, 0, 1].into()]));
    assert!(named(port, &[], resolver()).post(RANGE, "{}", None).is_ok());

    let mut moved = named(port, &[[127, 0, 0, 3].into()], resolver());
    assert!((0..100).any(|_| moved.post(RANGE, "{}", None).is_ok()));
    assert!(
        matches!(&moved.take_reports()[..], [FromClient::Resolved(_, addresses)] if addresses.len() == 2)
    );
}

#[test]
fn a_lookup_that_hangs_does_not_delay_a_request_to_a_known_address() {
    let hanging = Resolver::with_lookup(|_| {
        loop {
            thread::park();
        }
    });
    let mut transport = named(server(200, HEADER).port(), &[Ipv4Addr::LOCALHOST], hanging);
    assert!(transport.post(RANGE, "{}", None).is_ok());
    assert!(transport.is_resolving());
}

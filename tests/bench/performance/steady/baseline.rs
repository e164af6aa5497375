//! Baselines: loops that make only the system calls that every VRRP daemon needs, at the same rate.

use std::io::{self, Read as _};
use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::{Duration, Instant};

use nix::net::if_::if_nametoindex;
use nix::sys::socket::{setsockopt, sockopt::RcvBufForce};
use nix::time::{ClockId, clock_gettime};
use rtnetlink::AddressMessageBuilder;
use rtnetlink::packet_core::{NLM_F_CREATE, NLM_F_REQUEST, NetlinkMessage};
use rtnetlink::packet_route::RouteNetlinkMessage;
use rtnetlink::sys::protocols::NETLINK_ROUTE;
use socket2::{Domain, Protocol, SockAddr, Socket, Type};
use vrrpd_test_support::lan::Host;

use super::backups::Peer;
use crate::load::{GROUP, Load, WINDOW, addresses, every, millis};

const VRRP: i32 = 112;
/// Length of the Ethernet header.
const ETHERNET: usize = 14;

/// Returns the CPU microseconds per advert of a loop that sleeps and sends prebuilt packets.
pub(crate) fn send(host: &Host, load: Load) -> io::Result<f64> {
    let (frames, group) = (load.frames(host), SockAddr::from(SocketAddrV4::new(GROUP, 0)));
    let open = |link| {
        let socket = Socket::new(Domain::IPV4, Type::RAW, Some(Protocol::from(libc::IPPROTO_RAW)))?;
        socket.set_multicast_loop_v4(false)?;
        socket.bind_device(Some(format!("eth{link}").as_bytes()))?;
        Ok(socket)
    };
    let sockets: Vec<Socket> = host.inside(|| (0..load.links()).map(open).collect())?;
    // A MASTER also has a receiving socket, which the kernel considers for every packet.
    let _member = host.inside(|| listen(load))?;
    let mut round = || {
        for (socket, frames) in sockets.iter().zip(&frames) {
            frames.iter().try_for_each(|frame| socket.send_to(&frame[ETHERNET..], &group).map(drop))?;
        }
        Ok(())
    };
    every(load.interval(), Duration::from_secs(2), &mut round)?;
    Ok(load.per_advert(thread_cpu_time(|| every(load.interval(), WINDOW, round))?))
}

/// Returns the CPU microseconds per advert of a loop that reads packets without parsing them.
pub(crate) fn receive(hosts: &[Host; 2], load: Load) -> io::Result<f64> {
    let (peer, socket) = (Peer::new(hosts, load)?, hosts[1].inside(|| listen(load))?);
    std::thread::scope(|scope| {
        let sending = scope.spawn(|| {
            let sent = peer.advertise(WINDOW);
            // Unblocks the reader if packets were lost. On a raw socket this works but returns `ENOTCONN`.
            let _not_connected = socket.shutdown(std::net::Shutdown::Read);
            sent
        });
        let (mut buffer, mut received) = ([0; 1500], 0);
        let used = thread_cpu_time(|| {
            while received < load.adverts() && (&socket).read(&mut buffer)? > 0 {
                received += 1;
            }
            Ok(())
        })?;
        sending.join().map_err(|_| io::Error::other("the sender thread panicked"))??;
        Ok(if received == load.adverts() { load.per_advert(used) } else { f64::NAN })
    })
}

fn listen(load: Load) -> io::Result<Socket> {
    let socket = Socket::new(Domain::IPV4, Type::RAW, Some(Protocol::from(VRRP)))?;
    setsockopt(&socket, RcvBufForce, &(8 << 20))?;
    (0..load.links())
        .try_for_each(|link| socket.join_multicast_v4(&GROUP, &Ipv4Addr::new(10, link, 0, 2)))?;
    Ok(socket)
}

/// Measures how many milliseconds the kernel needs to add `count` IP addresses, without gratuitous ARP.
pub(crate) fn add(host: &Host, count: u16) -> io::Result<f64> {
    let (socket, link) =
        host.inside(|| Ok((rtnetlink::sys::Socket::new(NETLINK_ROUTE)?, if_nametoindex("eth0")?)))?;
    // The kernel handles each request before `send` returns.
    let request = |what: fn(_) -> RouteNetlinkMessage, flags| {
        addresses(count).try_for_each(|address| {
            let address = AddressMessageBuilder::<Ipv4Addr>::new().index(link).address(address, 32).build();
            let mut message = NetlinkMessage::from(what(address));
            message.header.flags = NLM_F_REQUEST | flags;
            message.finalize();
            let mut bytes = vec![0; message.buffer_len()];
            message.serialize(&mut bytes);
            socket.send(&bytes, 0).map(drop)
        })
    };
    let (all, began) = (host.addresses()? + usize::from(count), Instant::now());
    request(RouteNetlinkMessage::NewAddress, NLM_F_CREATE)?;
    let (took, all_added) = (began.elapsed(), host.addresses()? == all);
    request(RouteNetlinkMessage::DelAddress, 0)?;
    Ok(if all_added { millis(took) } else { f64::NAN })
}

/// Returns the CPU time that this thread spends in `work`.
fn thread_cpu_time(work: impl FnOnce() -> io::Result<()>) -> io::Result<Duration> {
    let used = || clock_gettime(ClockId::CLOCK_THREAD_CPUTIME_ID).map(Duration::from);
    let before = used()?;
    work()?;
    Ok(used()?.saturating_sub(before))
}

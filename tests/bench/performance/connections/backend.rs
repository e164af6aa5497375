//! The web server behind HAProxy. It answers `GET /N` with N chunks at a fixed pace, so N sets the duration.

use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::thread;
use std::time::Duration;

pub(super) const ADDRESS: &str = "127.0.0.1:8080";
/// In bytes. A chunk is several TCP segments.
pub(super) const CHUNK_SIZE: usize = 8192;
pub(super) const CHUNK_INTERVAL: Duration = Duration::from_millis(40);

/// Starts the server in the namespace of the calling thread. It runs until the process exits.
pub(super) fn start() -> io::Result<()> {
    let listener = TcpListener::bind(ADDRESS)?;
    thread::spawn(move || {
        for connection in listener.incoming().map_while(Result::ok) {
            // The client detects and counts a response that fails.
            thread::spawn(move || respond(connection));
        }
    });
    Ok(())
}

fn respond(mut connection: TcpStream) -> io::Result<()> {
    let chunks = read_request(&connection)?;
    let header =
        format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\nconnection: close\r\n\r\n", chunks * CHUNK_SIZE);
    connection.set_nodelay(true)?;
    connection.write_all(header.as_bytes())?;
    for _ in 0..chunks {
        thread::sleep(CHUNK_INTERVAL);
        connection.write_all(&[0; CHUNK_SIZE])?;
    }
    Ok(())
}

/// Returns the number of chunks. It reads the whole request, because closing a socket with unread data resets it.
fn read_request(connection: &TcpStream) -> io::Result<usize> {
    let lines: Vec<String> = BufReader::new(connection)
        .lines()
        .map_while(Result::ok)
        .take_while(|line| !line.is_empty())
        .collect();
    let path = lines.first().and_then(|line| line.split(' ').nth(1)).unwrap_or_default();
    path.trim_start_matches('/').parse().map_err(io::Error::other)
}

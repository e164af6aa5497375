//! An SMTP server that records the subject and body of each alert mail.

use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::mpsc::Sender;
use std::thread;

/// The lines of `global_defs` that send mails to this server.
pub(crate) const SETTINGS: &str = "    notification_email {
        ops@example.org
    }
    notification_email_from lvs@example.org
    smtp_server 127.0.0.1 2525
    smtp_connect_timeout 60
    router_id R1
";

/// Starts the server in the calling thread's namespace. Each mail is sent to `notes` as one line.
pub(crate) fn receive(notes: Sender<String>) {
    let listener = TcpListener::bind("127.0.0.1:2525").unwrap();
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let notes = notes.clone();
            thread::spawn(move || serve_session(&stream, &notes));
        }
    });
}

fn serve_session(stream: &TcpStream, notes: &Sender<String>) {
    let (mut out, mut text) = (stream, None::<Vec<String>>);
    if out.write_all(b"220 here\r\n").is_err() {
        return;
    }
    for line in BufReader::new(stream).lines().map_while(Result::ok) {
        let answer = match (&mut text, &*line) {
            (Some(lines), ".") => {
                let subject = lines.iter().find_map(|line| line.strip_prefix("Subject: "));
                let body = lines.iter().skip_while(|line| !line.is_empty()).filter(|line| !line.is_empty());
                let body: Vec<&str> = body.map(String::as_str).collect();
                let note = format!("mail: {} | {}", subject.unwrap_or_default(), body.join(" / "));
                if notes.send(note).is_err() {
                    return;
                }
                text = None;
                "250 taken\r\n"
            }
            (Some(lines), _) => {
                lines.push(line);
                continue;
            }
            (None, "DATA") => {
                text = Some(Vec::new());
                "354 go\r\n"
            }
            (None, "QUIT") => "221 bye\r\n",
            (None, _) => "250 well\r\n",
        };
        if out.write_all(answer.as_bytes()).is_err() {
            return;
        }
    }
}

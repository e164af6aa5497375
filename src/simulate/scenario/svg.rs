//! Renders a report as an SVG timeline. Each instance has one row per node, colored by state, and two rows
//! per VIP: one for the nodes that hold it, and one for its client.

use std::collections::HashSet;
use std::fmt::Write;

use vrrpd_model::text::visible;

use super::client::ClientReport;
use super::report::{Address, Change, Report, VirtualServer, describe_servers};
use super::time::Time;

/// Maximum number of timeline rows in the SVG image.
const MAX_ROWS: usize = 400;
const LEFT: f64 = 190.0;
const WIDTH: f64 = 900.0;
const ROW_HEIGHT: f64 = 20.0;
const TOP: f64 = 60.0;
/// Approximate width of one character in the small font.
const CHAR_WIDTH: f64 = 5.2;

const STYLE: &str = "text{font:12px system-ui,sans-serif;fill:#222}.b{fill:#fff}.title{font-weight:600}.small{font-size:10px;fill:#666}\
    .axis{stroke:#ccc}.event{stroke:#555;stroke-dasharray:3 3}\
    .master{fill:#2e7d32}.backup{fill:#90b4d8}.fault{fill:#c62828}.init{fill:#ddd}.off,.stopped{fill:#eee}\
    .crashed{fill:#7b1fa2}.frozen{fill:#6d8a96}.one{fill:#2e7d32}.nobody{fill:#c62828}.two{fill:#ef6c00}\
    @media(prefers-color-scheme:dark){text{fill:#eee}.small{fill:#aaa}.b{fill:#1b1b1b}.axis{stroke:#444}.off,.stopped{fill:#333}.init{fill:#444}}";

struct Picture<'r> {
    report: &'r Report,
    svg: String,
    y: f64,
    rows: usize,
}

impl Report {
    /// Renders the report as an SVG timeline, with one row for each node, each VIP and each client.
    pub fn svg(&self) -> String {
        let mut picture = Picture { report: self, svg: String::new(), y: TOP, rows: 0 };
        let mut seen = HashSet::new();
        for change in self.changes.iter().filter(|change| seen.insert(change.instance.as_str())) {
            picture.instance(&change.instance);
        }
        for server in &self.virtual_servers {
            picture.virtual_server(server);
        }
        picture.finish()
    }
}

fn escaped(text: &str) -> String {
    visible(text).replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

impl Picture<'_> {
    fn x(&self, at: Time) -> f64 {
        let length = self.report.seconds.0.as_secs_f64().max(0.001);
        LEFT + WIDTH * (at.0.as_secs_f64() / length).min(1.0)
    }

    fn text(&mut self, x: f64, y: f64, class: &str, text: &str) {
        let _ = writeln!(self.svg, r#"<text x="{x:.1}" y="{y:.1}" class="{class}">{}</text>"#, escaped(text));
    }

    /// Draws a colored bar for the period from `from` to `to` in the current row of the timeline.
    fn segment(&mut self, from: Time, to: Time, class: &str, what: &str) {
        let (x, end, y) = (self.x(from), self.x(to), self.y);
        // Even a period of zero length must be visible.
        let width = (end - x).max(1.0);
        let _ = writeln!(
            self.svg,
            r#"<rect x="{x:.1}" y="{y:.1}" width="{width:.1}" height="{:.1}" class="{class}"><title>{}: {from} to {to}</title></rect>"#,
            ROW_HEIGHT - 4.0,
            escaped(what)
        );
    }

    fn begin_row(&mut self, label: &str) -> bool {
        self.rows += 1;
        if self.rows > MAX_ROWS {
            return false;
        }
        self.text(12.0, self.y + 12.0, "label", label);
        true
    }

    fn instance(&mut self, instance: &str) {
        if self.rows >= MAX_ROWS {
            return;
        }
        self.text(4.0, self.y + 12.0, "title", instance);
        self.y += ROW_HEIGHT;
        let report = self.report;
        for (number, node) in report.nodes.iter().enumerate() {
            let matches = |change: &&Change| change.node_number == number && change.instance == instance;
            let changes: Vec<_> = report.changes.iter().filter(matches).collect();
            if changes.is_empty() || !self.begin_row(node) {
                continue;
            }
            let ends = changes.iter().skip(1).map(|change| change.at).chain([report.seconds]);
            for (change, end) in changes.iter().zip(ends) {
                self.segment(
                    change.at,
                    end,
                    change.state,
                    &format!("{node} is {}", change.state.to_uppercase()),
                );
            }
            self.y += ROW_HEIGHT;
        }
        for address in report.addresses.iter().filter(|address| address.instance == instance) {
            self.address(address);
            self.client(&address.client);
        }
        self.y += ROW_HEIGHT / 2.0;
    }

    /// Draws the timeline row of a virtual server, which shows whether clients reach a real server.
    fn virtual_server(&mut self, server: &VirtualServer) {
        if !self.begin_row(&server.name) {
            return;
        }
        let spans = server.map_spans(|span, servers| (span, servers.is_empty(), describe_servers(servers)));
        for (span, is_empty, servers) in spans {
            let class = if is_empty { "nobody" } else { "one" };
            let what = if span.directors.is_empty() { "no node holds the VIP".to_owned() } else { servers };
            self.segment(span.from, span.to, class, &what);
        }
        self.y += ROW_HEIGHT;
    }

    fn address(&mut self, address: &Address) {
        if !self.begin_row(&address.address.to_string()) {
            return;
        }
        for span in &address.spans {
            let (class, what) = match &span.owners[..] {
                [] => ("nobody", "no node holds the VIP".to_owned()),
                [only] => ("one", format!("{only} holds the VIP")),
                several if span.is_split_brain() => {
                    ("two", format!("split brain: {} hold the VIP", several.join(" and ")))
                }
                several => ("one", format!("handover between {}", several.join(" and "))),
            };
            self.segment(span.from, span.to, class, &what);
        }
        self.y += ROW_HEIGHT;
    }

    fn client(&mut self, client: &ClientReport) {
        let label = match client.unanswered() {
            Some(total) => format!("client: {total} unanswered"),
            None => "client: never answered".to_owned(),
        };
        if !self.begin_row(&label) {
            return;
        }

        let end = self.report.seconds;
        let first_answer = client.first_answer.unwrap_or(end);
        self.segment(Time::default(), first_answer, "init", "the client has not been answered yet");
        let mut answered_since = first_answer;
        for outage in &client.outages {
            self.answered(answered_since, outage.from);
            answered_since = outage.to;
        }
        self.answered(answered_since, end);

        // Drawn last, so that no other bar covers a short one.
        for outage in &client.outages {
            self.segment(
                outage.from,
                outage.to,
                "nobody",
                &format!("the client is unanswered: {}", outage.cause),
            );
        }
        self.y += ROW_HEIGHT;
    }

    fn answered(&mut self, from: Time, to: Time) {
        if from < to {
            self.segment(from, to, "one", "the client is answered");
        }
    }

    fn finish(mut self) -> String {
        let (height, bottom) = (self.y + 46.0, self.y);
        let mut text = format!(
            "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {:.0} {height:.0}\" role=\"img\">\n<style>{STYLE}</style>\n\
             <rect class=\"b\" width=\"100%\" height=\"100%\"/>\n",
            LEFT + WIDTH + 20.0
        );
        let body = std::mem::take(&mut self.svg);
        for tenth in 0..=10 {
            let at = Time(self.report.seconds.0 * tenth / 10);
            let x = self.x(at);
            let _ = writeln!(
                self.svg,
                r#"<line x1="{x:.1}" x2="{x:.1}" y1="{:.1}" y2="{bottom:.1}" class="axis"/>"#,
                TOP - 6.0
            );
            let seconds = (at.seconds() * 10.0).round() / 10.0;
            self.text(x - 8.0, bottom + 12.0, "small", &format!("{seconds} s"));
        }
        self.svg.push_str(&body);
        let report = self.report;
        // Event labels use three rows. This is the x coordinate at which the last label of each row ends.
        let mut rows = [0.0_f64; 3];
        for event in &report.events {
            let x = self.x(event.at);
            let is_free = |row: &usize| rows[*row] <= x;
            let first_to_end = || (0..rows.len()).min_by(|one, other| rows[*one].total_cmp(&rows[*other]));
            let row = (0..rows.len()).find(is_free).or_else(first_to_end).unwrap_or_default();
            rows[row] = x + 6.0 + CHAR_WIDTH * event.what.chars().count() as f64;
            let y = 14.0 + 14.0 * row as f64;
            let _ = writeln!(
                self.svg,
                r#"<line x1="{x:.1}" x2="{x:.1}" y1="{y:.1}" y2="{bottom:.1}" class="event"/>"#
            );
            self.text(x + 3.0, y, "small", &event.what);
        }
        self.legend(bottom + 30.0);
        text.push_str(&self.svg);
        text.push_str("</svg>\n");
        text
    }

    fn legend(&mut self, y: f64) {
        let colors = [
            ("master", "MASTER, VIP up, answered"),
            ("backup", "BACKUP"),
            ("nobody", "FAULT, VIP down, unanswered"),
            ("two", "split brain"),
            ("off", "off or stopped"),
        ];
        for (index, (class, what)) in colors.into_iter().enumerate() {
            let x = LEFT + index as f64 * 180.0;
            let _ = writeln!(
                self.svg,
                r#"<rect x="{x:.1}" y="{:.1}" width="12" height="12" class="{class}"/>"#,
                y - 4.0
            );
            self.text(x + 17.0, y + 6.0, "small", what);
        }
        if self.rows > MAX_ROWS {
            let more = self.rows - MAX_ROWS;
            self.text(4.0, y + 6.0, "small", &format!("{more} more rows"));
        }
    }
}

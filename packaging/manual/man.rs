//! Renders a page as a manual page.

use pulldown_cmark::{Event, HeadingLevel, Tag, TagEnd};
use roff::{Inline, Roff, bold, italic, roman};

pub use crate::man_name::{Name, sources};
use crate::{Link, Page, plain_text};

/// The directory in which the packages install the documentation.
const INSTALLED: &str = "/usr/share/doc/vrrpd";

/// Renders `page` in roff, with a reference to each of the pages in `see_also`.
pub fn render(page: &Page, name: &Name, see_also: &[Name]) -> String {
    let mut writer = Writer { page, roff: Roff::new(), line: Vec::new(), lists: Vec::new(), is_bold: false };
    writer.roff.control("TH", [name.title(), &name.section().to_string(), "\"\"", "vrrpd"]);
    // Keywords and paths must not be hyphenated, and justified text would then have wide gaps.
    writer.roff.control("nr", ["HY", "0"]).control("nh", []).control("ad", ["l"]);
    writer.roff.control("SH", ["NAME"]).text([roman(format!("{} - {}", name.title(), page.title()))]);
    writer.write(&mut page.events());
    let others: Vec<String> = see_also.iter().map(Name::to_string).collect();
    writer.roff.control("SH", ["SEE ALSO"]).text([roman(others.join(", "))]).control("PP", []);
    writer
        .roff
        .text([roman("The tutorial and the guides: "), italic(format!("{INSTALLED}/docs/README.html"))]);
    writer.roff.render()
}

struct Writer<'a> {
    page: &'a Page,
    roff: Roff,
    /// The text of the current paragraph, list item or table cell.
    line: Vec<Inline>,
    /// The open lists, outermost first. A numbered one has the number of its next item.
    lists: Vec<Option<u64>>,
    is_bold: bool,
}

impl Writer<'_> {
    fn write<'e>(&mut self, events: &mut impl Iterator<Item = Event<'e>>) {
        while let Some(event) = events.next() {
            match event {
                Event::Start(Tag::Heading { level, .. }) => {
                    self.heading(level, &plain_text(events, |end| matches!(end, TagEnd::Heading(_))));
                }
                Event::Start(Tag::CodeBlock(_)) => {
                    self.code(&plain_text(events, |end| end == TagEnd::CodeBlock))
                }
                Event::Start(Tag::Table(_)) => self.table(events),
                Event::Start(Tag::List(first_number)) => {
                    self.request("RS", [if self.lists.is_empty() { "0" } else { "4" }]);
                    self.lists.push(first_number);
                }
                Event::End(TagEnd::List(_)) => {
                    self.request("RE", []);
                    self.lists.pop();
                }
                Event::Start(Tag::Item) => self.item(),
                Event::Start(Tag::Paragraph) if self.lists.is_empty() => self.request("PP", []),
                Event::Start(Tag::Paragraph) if !self.line.is_empty() => self.request("IP", []),
                event => self.inline(event, events),
            }
        }
        self.flush();
    }

    fn inline<'e>(&mut self, event: Event<'e>, rest: &mut impl Iterator<Item = Event<'e>>) {
        match event {
            Event::Text(text) if !self.is_bold => self.line.push(roman(&*text)),
            Event::Text(text) | Event::Code(text) => self.line.push(bold(&*text)),
            Event::SoftBreak => self.line.push(roman(" ")),
            Event::HardBreak => self.request("br", []),
            Event::Start(Tag::Strong) => self.is_bold = true,
            Event::End(TagEnd::Strong) => self.is_bold = false,
            Event::Start(Tag::Link { dest_url, .. }) => {
                self.link(&dest_url, &plain_text(rest, |end| end == TagEnd::Link));
            }
            _ => {}
        }
    }

    fn heading(&mut self, level: HeadingLevel, text: &str) {
        // A heading that starts with a keyword or a command keeps its case.
        let is_prose = text.starts_with(char::is_uppercase);
        let (request, text) = match level {
            HeadingLevel::H1 => ("SH", "DESCRIPTION".to_owned()),
            HeadingLevel::H2 if is_prose && !text.contains('_') => ("SH", text.to_uppercase()),
            HeadingLevel::H2 => ("SH", text.to_owned()),
            _ => ("SS", text.to_owned()),
        };
        self.request(request, []);
        self.roff.text([roman(text)]);
    }

    fn item(&mut self) {
        let mut marker = "\\(bu".to_owned();
        if let Some(Some(number)) = self.lists.last_mut() {
            marker = format!("{number}.");
            *number += 1;
        }
        self.request("IP", [marker.as_str(), "4"]);
    }

    fn code(&mut self, text: &str) {
        self.request("IP", ["\"\"", "4"]);
        self.roff.control("EX", []);
        for line in text.lines() {
            self.roff.text([roman(line)]);
        }
        self.roff.control("EE", []);
    }

    /// Writes each row as a tagged paragraph, because a table with more than two columns is unreadable in 80 columns.
    fn table<'e>(&mut self, events: &mut impl Iterator<Item = Event<'e>>) {
        self.flush();
        let mut rows: Vec<Vec<Vec<Inline>>> = Vec::new();
        let mut cells = Vec::new();
        while let Some(event) = events.next() {
            match event {
                Event::End(TagEnd::TableCell) => cells.push(std::mem::take(&mut self.line)),
                Event::End(TagEnd::TableHead | TagEnd::TableRow) => rows.push(std::mem::take(&mut cells)),
                Event::End(TagEnd::Table) => break,
                event => self.inline(event, events),
            }
        }
        let Some((header, rows)) = rows.split_first() else { return };
        for row in rows {
            let Some((tag, cells)) = row.split_first() else { continue };
            self.roff.control("TP", []).text(tag.clone());
            for (label, cell) in header.iter().skip(1).zip(cells).filter(|(_, cell)| !cell.is_empty()) {
                let label =
                    if cells.len() > 1 { [label.clone(), vec![roman(": ")]].concat() } else { Vec::new() };
                self.roff.text([label, cell.clone()].concat()).control("br", []);
            }
        }
    }

    /// Writes the text of a link, followed by the manual page, file or URL that it leads to.
    fn link(&mut self, destination: &str, text: &str) {
        let target = match self.page.resolve(destination) {
            // An excerpt lacks the other headings of its file.
            Link::Local { path, anchor }
                if path == self.page.path()
                    && anchor.as_ref().is_none_or(|anchor| self.page.anchors().contains(anchor)) =>
            {
                return self.line.push(roman(text));
            }
            Link::Local { path, .. } => match Name::of(&path) {
                Some(name) => bold(name.to_string()),
                None => italic(format!("{INSTALLED}/{}", path.display())),
            },
            Link::External => italic(destination),
        };
        if destination.ends_with(text) && text.contains('.') {
            self.line.push(target);
        } else {
            self.line.extend([roman(format!("{text} [")), target, roman("]")]);
        }
    }

    fn request<'a>(&mut self, name: &str, arguments: impl IntoIterator<Item = &'a str>) {
        self.flush();
        self.roff.control(name, arguments);
    }

    fn flush(&mut self) {
        if !self.line.is_empty() {
            self.roff.text(std::mem::take(&mut self.line));
        }
    }
}

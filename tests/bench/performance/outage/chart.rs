//! Draws the median UDP outages as an SVG bar chart.

use super::measurement::{Figure, Series};
use super::scenario::{Event, Setup};

const TITLE: &str = "Time without a reply to the client (shorter is better)";
const NOTES: [&str; 2] = [
    "One UDP request every 5 ms. advert_int 1 and priorities 150/100 unless noted. One health check per second.",
    "The faint part of a bar is the detection of the failure, and the solid part is the handover.",
];
/// The chart has its own background, because a page's theme may differ from the browser's color scheme.
const STYLE: &str = "
text { font-family: Helvetica, Arial, sans-serif; font-size: 12px; fill: #1f2328 }
.title { font-size: 16px; font-weight: bold }
.event { font-size: 13px }
.strong { font-weight: bold }
.detection { opacity: 0.35 }
.background { fill: #ffffff }
.rule { stroke: #8c959f; opacity: 0.4 }
@media (prefers-color-scheme: dark) { text { fill: #e6edf3 } .background { fill: #0d1117 } }
";

const WIDTH: f64 = 800.0;
const MARGIN: f64 = 16.0;
const BARS_LEFT: f64 = 232.0;
const LONGEST_BAR: f64 = 390.0;
const BAR_HEIGHT: f64 = 11.0;
const LINE_HEIGHT: f64 = 14.0;
const LEGEND_COLUMN: f64 = 180.0;
const GAP: f64 = 6.0;

pub(super) fn draw(results: &[Series]) -> String {
    let shown: Vec<&Series> = results.iter().filter(|series| is_shown(series.scenario().event())).collect();
    let longest = shown.iter().map(|series| series.samples(Figure::Outage).median()).fold(0.0, f64::max);
    let mut chart = Chart { elements: Vec::new(), top: MARGIN, pixels_per_ms: LONGEST_BAR / longest };

    chart.paragraph("title", TITLE);
    chart.legend();
    for section in shown.chunk_by(|one, next| one.has_same_event(next)) {
        chart.section(section);
    }
    chart.rule();
    for note in NOTES {
        chart.paragraph("note", note);
    }
    chart.finish()
}

/// Maintenance would repeat the switchover. The outage after a partition depends on the client's neighbor timeouts,
/// and would dwarf the other bars.
fn is_shown(event: Event) -> bool {
    !matches!(event, Event::Maintenance | Event::HealedPartition { .. })
}

struct Chart {
    elements: Vec<String>,
    /// The upper edge of the current line.
    top: f64,
    pixels_per_ms: f64,
}

impl Chart {
    fn paragraph(&mut self, class: &str, text: &str) {
        self.text(class, MARGIN, text);
        self.top += LINE_HEIGHT + GAP;
    }

    fn legend(&mut self) {
        self.top += GAP;
        let mut left = MARGIN;
        for setup in Setup::ALL {
            self.rectangle("key", left, BAR_HEIGHT, setup);
            self.text(label_class(setup), left + BAR_HEIGHT + GAP, setup.name());
            left += LEGEND_COLUMN;
        }
        self.top += LINE_HEIGHT + GAP;
    }

    fn section(&mut self, section: &[&Series]) {
        self.rule();
        self.text("event", MARGIN, section[0].scenario().event().name());
        for series in section {
            match series.scenario().reason_to_skip() {
                Some(reason) => {
                    self.text("label", BARS_LEFT, &format!("{}: {reason}", series.scenario().setup().name()))
                }
                None => self.bar(series),
            }
            self.top += LINE_HEIGHT;
        }
    }

    fn bar(&mut self, series: &Series) {
        let setup = series.scenario().setup();
        let detection = series.samples(Figure::Detection).median() * self.pixels_per_ms;
        // A sliver remains at zero, because its color identifies the line.
        let handover = (series.samples(Figure::Handover).median() * self.pixels_per_ms).max(2.0);
        self.rectangle("detection", BARS_LEFT, detection, setup);
        self.rectangle("handover", BARS_LEFT + detection, handover, setup);
        self.text(label_class(setup), BARS_LEFT + detection + handover + GAP, &label(series));
    }

    fn rule(&mut self) {
        let y = self.top + GAP / 2.0;
        self.elements.push(format!(r#"<path class="rule" d="M{MARGIN} {y}H{}"/>"#, WIDTH - MARGIN));
        self.top = y + GAP;
    }

    fn rectangle(&mut self, class: &str, left: f64, width: f64, setup: Setup) {
        let geometry = format!(r#"x="{left:.1}" y="{}" width="{width:.1}" height="{BAR_HEIGHT}""#, self.top);
        self.elements.push(format!(r#"<rect class="{class}" {geometry} fill="{}"/>"#, color(setup)));
    }

    fn text(&mut self, class: &str, left: f64, text: &str) {
        let baseline = self.top + BAR_HEIGHT - 1.0;
        self.elements.push(format!(r#"<text class="{class}" x="{left:.1}" y="{baseline}">{text}</text>"#));
    }

    fn finish(self) -> String {
        let height = self.top + GAP;
        let elements = self.elements.join("\n");
        format!(
            r#"<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" viewBox="0 0 {WIDTH} {height}">
<title>{TITLE}</title>
<style>{STYLE}</style>
<rect class="background" width="{WIDTH}" height="{height}" rx="{GAP}"/>
{elements}
</svg>
"#
        )
    }
}

fn label(series: &Series) -> String {
    let detection = series.samples(Figure::Detection).median();
    let handover = series.samples(Figure::Handover).median();
    if series.scenario().event() == Event::Pause {
        let has_moved = series.samples(Figure::Takeovers).median() > 0.0;
        format!("{handover:.0} ms, {}", if has_moved { "spurious failover" } else { "no failover" })
    } else if detection > 0.0 {
        format!("{detection:.0} + {handover:.0} ms")
    } else {
        format!("{handover:.0} ms")
    }
}

fn label_class(setup: Setup) -> &'static str {
    if setup == Setup::FastHandover { "strong" } else { "label" }
}

/// Gray and three colors of the Okabe-Ito palette, which color-blind readers can distinguish.
fn color(setup: Setup) -> &'static str {
    match setup {
        Setup::Keepalived => "#8c959f",
        Setup::Vrrpd => "#56b4e9",
        Setup::FastHandover => "#009e73",
        Setup::TunedKeepalived => "#e69f00",
    }
}

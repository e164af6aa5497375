//! Draws an SVG chart of horizontal bars, from top to bottom.

use std::path::{Path, PathBuf};
use std::{fs, io};

use vrrpd_test_support::command::print_line;

// Gray and three colors of the Okabe-Ito palette, which color-blind readers can distinguish.
pub(crate) const GRAY: &str = "#8c959f";
pub(crate) const BLUE: &str = "#56b4e9";
pub(crate) const GREEN: &str = "#009e73";
pub(crate) const ORANGE: &str = "#e69f00";

/// The chart has its own background, because a page's theme may differ from the browser's color scheme.
const STYLE: &str = "
text { font-family: Helvetica, Arial, sans-serif; font-size: 12px; fill: #1f2328 }
.title { font-size: 16px; font-weight: bold }
.event { font-size: 13px }
.strong { font-weight: bold }
.faint { opacity: 0.35 }
.background { fill: #ffffff }
.rule { stroke: #8c959f; opacity: 0.4 }
@media (prefers-color-scheme: dark) { text { fill: #e6edf3 } .background { fill: #0d1117 } }
";

const WIDTH: f64 = 800.0;
const MARGIN: f64 = 16.0;
const BARS_LEFT: f64 = 232.0;
const LONGEST_BAR: f64 = 390.0;
/// The length of a bar at zero. It remains visible, because its color identifies the line.
const SLIVER: f64 = 2.0;
const BAR_HEIGHT: f64 = 11.0;
const LINE_HEIGHT: f64 = 14.0;
const LEGEND_COLUMN: f64 = 180.0;
const GAP: f64 = 6.0;

/// How the bars of one contestant look.
#[derive(Clone, Copy)]
pub(crate) struct Key {
    pub(crate) name: &'static str,
    pub(crate) color: &'static str,
    pub(crate) is_emphasized: bool,
}

impl Key {
    fn label_class(self) -> &'static str {
        if self.is_emphasized { "strong" } else { "label" }
    }
}

/// The values of a bar's two parts. The faint part is on the left.
#[derive(Clone, Copy)]
pub(crate) struct Bar {
    pub(crate) faint: f64,
    pub(crate) solid: f64,
}

pub(crate) struct BarChart {
    title: &'static str,
    elements: Vec<String>,
    /// The upper edge of the current line.
    top: f64,
    pixels_per_unit: f64,
}

impl BarChart {
    /// Starts a chart with its title and legend. `longest` is the value of the longest bar.
    pub(crate) fn new(title: &'static str, legend: &[Key], longest: f64) -> Self {
        let mut chart =
            Self { title, elements: Vec::new(), top: MARGIN, pixels_per_unit: LONGEST_BAR / longest };
        chart.paragraph("title", title);
        chart.legend(legend);
        chart
    }

    /// Starts a group of bars.
    pub(crate) fn section(&mut self, name: &str) {
        self.rule();
        self.text("event", MARGIN, name);
    }

    pub(crate) fn bar(&mut self, key: Key, bar: Bar, label: &str) {
        let faint = bar.faint * self.pixels_per_unit;
        let solid = (bar.solid * self.pixels_per_unit).max(SLIVER);
        self.rectangle("faint", BARS_LEFT, faint, key.color);
        self.rectangle("solid", BARS_LEFT + faint, solid, key.color);
        self.text(key.label_class(), BARS_LEFT + faint + solid + GAP, label);
        self.top += LINE_HEIGHT;
    }

    /// Draws a solid bar up to `median`, and continues it faintly up to `worst`.
    pub(crate) fn bar_with_worst(&mut self, key: Key, median: f64, worst: f64, label: &str) {
        let solid = (median * self.pixels_per_unit).max(SLIVER);
        let whole = (worst * self.pixels_per_unit).max(solid);
        self.rectangle("faint", BARS_LEFT, whole, key.color);
        self.rectangle("solid", BARS_LEFT, solid, key.color);
        self.text(key.label_class(), BARS_LEFT + whole + GAP, label);
        self.top += LINE_HEIGHT;
    }

    /// Writes the reason for a missing bar in its place.
    pub(crate) fn missing_bar(&mut self, key: Key, reason: &str) {
        self.text("label", BARS_LEFT, &format!("{}: {reason}", key.name));
        self.top += LINE_HEIGHT;
    }

    /// Adds the footnotes, and returns the SVG document.
    pub(crate) fn finish(mut self, notes: &[&str]) -> String {
        self.rule();
        for note in notes {
            self.paragraph("note", note);
        }

        let title = self.title;
        let height = self.top + GAP;
        let elements = self.elements.join("\n");
        format!(
            r#"<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" viewBox="0 0 {WIDTH} {height}">
<title>{title}</title>
<style>{STYLE}</style>
<rect class="background" width="{WIDTH}" height="{height}" rx="{GAP}"/>
{elements}
</svg>
"#
        )
    }

    fn paragraph(&mut self, class: &str, text: &str) {
        self.text(class, MARGIN, text);
        self.top += LINE_HEIGHT + GAP;
    }

    fn legend(&mut self, keys: &[Key]) {
        self.top += GAP;
        let mut left = MARGIN;
        for key in keys {
            self.rectangle("key", left, BAR_HEIGHT, key.color);
            self.text(key.label_class(), left + BAR_HEIGHT + GAP, key.name);
            left += LEGEND_COLUMN;
        }
        self.top += LINE_HEIGHT + GAP;
    }

    fn rule(&mut self) {
        let y = self.top + GAP / 2.0;
        self.elements.push(format!(r#"<path class="rule" d="M{MARGIN} {y}H{}"/>"#, WIDTH - MARGIN));
        self.top = y + GAP;
    }

    fn rectangle(&mut self, class: &str, left: f64, width: f64, color: &str) {
        let geometry = format!(r#"x="{left:.1}" y="{}" width="{width:.1}" height="{BAR_HEIGHT}""#, self.top);
        self.elements.push(format!(r#"<rect class="{class}" {geometry} fill="{color}"/>"#));
    }

    fn text(&mut self, class: &str, left: f64, text: &str) {
        let baseline = self.top + BAR_HEIGHT - 1.0;
        self.elements.push(format!(r#"<text class="{class}" x="{left:.1}" y="{baseline}">{text}</text>"#));
    }
}

/// Writes a chart to the file that the environment `variable` names, or else to `name` in `target/tmp`.
pub(crate) fn save(chart: &str, variable: &str, name: &str) -> io::Result<()> {
    let default = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    let file = std::env::var_os(variable).map_or(default, PathBuf::from);
    fs::write(&file, chart)
        .map_err(|error| io::Error::other(format!("cannot write {}: {error}", file.display())))?;
    print_line(&format!("\nchart: {}", file.display()))
}

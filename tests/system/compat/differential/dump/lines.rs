//! Compares vrrpd's `keepalived.data` with keepalived's for the same configuration, line by line.

/// Prefixes of dump lines that vary between runs or describe the program's internals.
const VOLATILE: &[&str] = &[
    "   Last transition",
    "   Read timeout",
    "   Last advert sent",
    "   fd_in",
    "   No sockets allocated",
    "   Roger timer thread",
    "   Rogue master counter",
    "   Wantstate",
    "   Master down timer",
    "   Effective priority",
    "   Total priority",
    "   Number of tracker faults",
    "   Number of track scripts init",
    "   Num member fault",
    "   Flags of interface faults",
    "     unspecified",
    "   Result",
    "   Insecure",
    "   Init state",
    "   Status",
    "   State = idle",
    "   State = running",
    "   Current processes",
    "   Have quorum",
    "   Fork delay timer",
    "   Terminate delay timer",
];
/// Prefixes of dump lines that are not compared, with the reason. vrrpd omits most of these lines.
const NOT_COMPARED: &[(&str, &str)] = &[
    ("   VRRP instances :", "always empty"),
    ("   Debug level", "there is no such level"),
    ("   Suppress no VIPs warning", "it concerns a warning and not the instance"),
    ("     Force netlink update for base interface", "it is never needed"),
    (" VRRP notify fifo", "keepalived calls that of `notify_fifo` global"),
];
/// Sections of `keepalived.data` that the line-by-line comparison with keepalived skips, each with the reason.
const SKIPPED_SECTIONS: &[(&str, &str)] = &[
    ("VRRP Sockpool", "sockets are shared in another way"),
    ("BFD Data", "compared with the Model"),
    ("BFD Topology", "compared with the Model"),
    ("Gratuitous ARP delays", "keepalived has a group for each interface too"),
    ("GARP delay group", "keepalived has a group for each interface too"),
    ("Interfaces", "created by the test"),
];

/// Prefixes of dump lines that are compared only if the instance has the same VRRP state in both daemons.
const STATE_DEPENDENT: &[&str] =
    &["   State", "   Master ", "     i/f down", "     no source IP address", "   Using src_ip"];

/// A titled group of lines in `keepalived.data`: one object such as an instance, or the lines below a section heading.
struct Block {
    title: String,
    lines: Vec<String>,
}

/// Compares keepalived's dump with vrrpd's. Returns the number of compared lines and the differences.
pub(super) fn compare(theirs: &str, ours: &str) -> (usize, Vec<String>) {
    let (theirs, ours) = (blocks(theirs), blocks(ours));
    let titles = |blocks: &[Block]| blocks.iter().map(|block| block.title.clone()).collect::<Vec<_>>();
    if titles(&theirs) != titles(&ours) {
        return (0, vec![format!("objects {:?}, ours {:?}", titles(&theirs), titles(&ours))]);
    }
    let count = ours.iter().map(|block| block.lines.len()).sum();
    (count, theirs.iter().zip(&ours).flat_map(|(theirs, ours)| differences(theirs, ours)).collect())
}

fn differences(theirs: &Block, ours: &Block) -> Vec<String> {
    let state = |block: &Block| block.lines.iter().find(|line| line.starts_with("   State = ")).cloned();
    let same_state = state(theirs) == state(ours);
    let counts = |line: &&String| same_state || !STATE_DEPENDENT.iter().any(|start| line.starts_with(start));
    let [theirs_left, ours_left] =
        [theirs, ours].map(|block| block.lines.iter().filter(counts).collect::<Vec<_>>());
    let title = &ours.title;
    let only = |side: &str, one: &[&String], other: &[&String]| {
        let lines = one.iter().filter(|line| !other.contains(line));
        lines.map(|line| format!("{title}: only {side}: `{line}`")).collect::<Vec<_>>()
    };
    let mut found = only("ours", &ours_left, &theirs_left);
    // vrrpd has no line for a global keyword that it resolves into the instances or does not need.
    if title != "Global definitions" {
        found.extend(only("theirs", &theirs_left, &ours_left));
        if found.is_empty() && theirs_left != ours_left {
            found.push(format!("{title}: in another order"));
        }
    }
    found
}

fn blocks(text: &str) -> Vec<Block> {
    let mut blocks: Vec<Block> = Vec::new();
    let mut section = "";
    for line in text.lines() {
        let heading = line.strip_prefix("------< ").and_then(|line| line.strip_suffix(" >------"));
        let is_object = line.starts_with(' ') && !line.starts_with("  ");
        let title = match heading {
            Some(name) => {
                section = name;
                name.to_owned()
            }
            None if is_object && section != "Global definitions" => {
                // The text after the comma is a sync group's current state.
                let object = line.split_once(", ").map_or(line, |(object, _)| object);
                format!("{section}: {}", object.trim())
            }
            None => {
                if let Some(block) = blocks.last_mut().filter(|_| is_compared(line)) {
                    block.lines.push(normalize(line));
                }
                continue;
            }
        };
        blocks.push(Block { title, lines: Vec::new() });
    }
    let left_out =
        |block: &Block| SKIPPED_SECTIONS.iter().any(|(name, _)| block.title.split(": ").next() == Some(name));
    blocks.retain(|block| !left_out(block));
    blocks
}

fn is_compared(line: &str) -> bool {
    let mut none = VOLATILE.iter().chain(NOT_COMPARED.iter().map(|(start, _)| start));
    !none.any(|start| line.starts_with(start))
}

/// Removes the parts of a dump line that vary between runs: the `set` suffix of an assigned address, and the index of a
/// created interface.
///
/// Also normalizes the empty `Flags:` that keepalived writes when it has only unnamed flags.
fn normalize(line: &str) -> String {
    let line = line.strip_suffix(" set").unwrap_or(line);
    let line = line.split_once(", ifindex ").map_or(line, |(line, _)| line);
    if line == "   Flags:" { "   Flags: none".to_owned() } else { line.to_owned() }
}

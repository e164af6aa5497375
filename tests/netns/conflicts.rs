//! A persistent conflict with another router raises one alert when it begins and one when it ends.

use std::fs;
use std::time::Duration;

use crate::asked::ask;
use crate::checks::executable;
use crate::frames::losing_advert;
use crate::known_differences::differs;
use crate::lab::Lab;
use crate::node::Program;
use crate::notices::{Reader, configuration, folder};
use crate::wire::Wire;

const LIMIT: Duration = Duration::from_secs(10);
/// Time limit for the end of a conflict, which is declared ten seconds after its last packet.
const END: Duration = Duration::from_secs(20);

#[test]
fn a_conflict_is_told_once_when_it_lasts_and_once_when_it_is_over() {
    differs("a_conflict_is_told_once_when_it_lasts_and_once_when_it_is_over", || {
        let folder = folder();
        let (fifo, told) = (folder.path().join("fifo"), folder.path().join("told"));
        let script = executable(folder.path(), "alert", &format!("echo \"$*\" >>{}", told.display()));
        let global =
            [format!("notify_fifo {}", fifo.display()), format!("@vrrpd notify_alert {}", script.display())];
        let lab = Lab::new(1);
        let node = lab.place(1).start(Program::Subject, &configuration(&global, &[]));
        lab.wait(LIMIT, "the node holds the VIP", || node.has("10.0.0.100/24"));
        let mut reader = Reader::open(&fifo);
        let mut lines = |event: &str| {
            let line = format!("ALERT \"VI_1\" MASTER 200 CONFLICT {event} second_master 10.0.0.77");
            reader.lines().iter().filter(|said| **said == line).count()
        };
        let wire = Wire::new(&lab.bridge, "br0");
        wire.send(&losing_advert(1));
        assert_eq!(lines("BEGIN"), 0, "one advert crosses ours");
        lab.wait(LIMIT, "the first effect is visible", || {
            wire.send(&losing_advert(1));
            lines("BEGIN") == 1
        });
        let (status, said) = ask(&node, &["status", "--check"]);
        assert_eq!(status, Some(1), "{said}");
        assert!(said.contains("10.0.0.77 stays MASTER too, with priority 1"), "{said}");
        assert!(
            ask(&node, &["metrics"])
                .1
                .contains("vrrpd_instance_conflict{name=\"VI_1\",kind=\"second_master\"} 1")
        );
        lab.wait(END, "the conflict has ended", || lines("END") == 1);
        assert_eq!((lines("BEGIN"), ask(&node, &["status", "--check"]).0), (1, Some(0)));
        let words = ["BEGIN", "END"]
            .map(|event| format!("ALERT VI_1 MASTER 200 CONFLICT {event} second_master 10.0.0.77\n"));
        lab.wait(LIMIT, "the script has received both alerts", || {
            fs::read_to_string(&told).unwrap_or_default() == words.concat()
        });
    });
}

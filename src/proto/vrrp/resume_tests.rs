//! Tests of how an instance resumes the state of a worker that died.

use super::*;

#[test]
//=> saved_state_decides_how_an_instance_starts
fn a_predecessor_decides_how_an_instance_begins() {
    let past = |state, last_advert| Past {
        key: settings().key(),
        state,
        last_advert,
        hooks_wait: false,
        memory: Memory::default(),
    };
    let resumed: &[&str] = &["advert 100", "add", "announce 5"];
    let cases = [
        (None, &["remove", "BACKUP"] as &[&str], State::Backup),
        (Some(past(State::Master, at(0) - Duration::from_secs(3))), resumed, State::Master),
        (Some(past(State::Master, at(0) - Duration::from_millis(3_001))), &[], State::Master),
        (Some(past(State::Backup, Instant::ZERO)), &["remove"], State::Backup),
        (Some(past(State::Fault, Instant::ZERO)), &["remove", "BACKUP"], State::Backup),
        (Some(past(State::Init, Instant::ZERO)), &["remove", "BACKUP"], State::Backup),
    ];
    for (past, expected, next_state) in cases {
        let mut instance = Instance::new(Arc::new(settings()), at(60_000));
        let mut out = Vec::new();
        instance.begin(at(0), well(&settings()), places(), past.as_ref(), &mut out);
        assert_eq!(out.iter().map(describe).collect::<Vec<_>>(), expected, "{past:?}");
        assert_eq!(instance.state(), next_state, "{past:?}");
    }
}

#[test]
//=> pending_notify_scripts_run_once_after_a_restart
fn hooks_that_waited_when_a_predecessor_died_are_told_once() {
    for (state, expected) in [
        (State::Master, &["advert 100", "add", "announce 5", "MASTER"] as &[&str]),
        (State::Backup, &["remove", "BACKUP"]),
    ] {
        let past = Past {
            key: settings().key(),
            state,
            last_advert: at(0),
            hooks_wait: true,
            memory: Memory::default(),
        };
        let mut instance = Instance::new(Arc::new(settings()), at(0));
        let mut out = Vec::new();
        instance.begin(at(0), well(&settings()), places(), Some(&past), &mut out);
        assert_eq!(out.iter().map(describe).collect::<Vec<_>>(), expected);
        assert!(!instance.tells_again);
    }
}

#[test]
//=> leftover_vips_are_removed_even_without_a_source_address
fn without_a_source_what_a_predecessor_left_is_removed_all_the_same() {
    let past = Past {
        key: settings().key(),
        state: State::Master,
        last_advert: at(0),
        hooks_wait: false,
        memory: Memory::default(),
    };
    for past in [None, Some(&past)] {
        let mut instance = Instance::new(Arc::new(settings()), at(0));
        let mut out = Vec::new();
        let nowhere = Circumstances { path: None, ..faulty(&settings(), Fault::NoSource) };
        instance.begin(at(0), nowhere, places(), past, &mut out);
        assert_eq!(out.iter().map(describe).collect::<Vec<_>>(), ["remove", "FAULT"]);
    }
}

#[test]
//=> resumed_master_with_a_fault_sends_priority_0
fn a_successor_that_cannot_go_on_sends_the_release_of_its_predecessor() {
    let past = Past {
        key: settings().key(),
        state: State::Master,
        last_advert: at(0),
        hooks_wait: false,
        memory: Memory::default(),
    };
    let fault = Fault::Script("check".to_owned());
    let open = well(&settings()).way_out;
    for (way_out, expected) in
        [(open, &["advert 0", "remove", "FAULT"] as &[&str]), (None, &["remove", "FAULT"])]
    {
        let mut instance = Instance::new(Arc::new(settings()), at(0));
        let mut out = Vec::new();
        let conditions = Circumstances { way_out, ..faulty(&settings(), fault.clone()) };
        instance.begin(at(0), conditions, places(), Some(&past), &mut out);
        assert_eq!(out.iter().map(describe).collect::<Vec<_>>(), expected, "{way_out:?}");
    }
}

//! Tests of how an instance resumes the state of a worker that died.

use super::*;

#[test]
fn saved_state_decides_how_an_instance_starts() {
    let past = |state, last_advert| ResumeState {
        key: settings().key(),
        state,
        last_advert,
        hooks_wait: false,
        memory: ReplayState::default(),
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
        instance.start(at(0), healthy(&settings()), resources(), past.as_ref(), false, &mut out);
        assert_eq!(out.iter().map(describe).collect::<Vec<_>>(), expected, "{past:?}");
        assert_eq!(instance.state(), next_state, "{past:?}");
    }
}

#[test]
fn pending_notify_scripts_run_once_after_a_restart() {
    for (state, expected) in [
        (State::Master, &["advert 100", "add", "announce 5", "MASTER"] as &[&str]),
        (State::Backup, &["remove", "BACKUP"]),
    ] {
        let past = ResumeState {
            key: settings().key(),
            state,
            last_advert: at(0),
            hooks_wait: true,
            memory: ReplayState::default(),
        };
        let mut instance = Instance::new(Arc::new(settings()), at(0));
        let mut out = Vec::new();
        instance.start(at(0), healthy(&settings()), resources(), Some(&past), false, &mut out);
        assert_eq!(out.iter().map(describe).collect::<Vec<_>>(), expected);
        assert!(!instance.must_renotify);
    }
}

#[test]
fn leftover_vips_are_removed_even_without_a_source_address() {
    let past = ResumeState {
        key: settings().key(),
        state: State::Master,
        last_advert: at(0),
        hooks_wait: false,
        memory: ReplayState::default(),
    };
    for past in [None, Some(&past)] {
        let mut instance = Instance::new(Arc::new(settings()), at(0));
        let mut out = Vec::new();
        let nowhere = InstanceConditions { path: None, ..faulty(&settings(), Fault::NoSource) };
        instance.start(at(0), nowhere, resources(), past, false, &mut out);
        assert_eq!(out.iter().map(describe).collect::<Vec<_>>(), ["remove", "FAULT"]);
    }
}

#[test]
fn resumed_master_with_a_fault_sends_priority_0() {
    let past = ResumeState {
        key: settings().key(),
        state: State::Master,
        last_advert: at(0),
        hooks_wait: false,
        memory: ReplayState::default(),
    };
    let fault = Fault::Script("check".to_owned());
    let open = healthy(&settings()).release_path;
    for (way_out, expected) in
        [(open, &["advert 0", "remove", "FAULT"] as &[&str]), (None, &["remove", "FAULT"])]
    {
        let mut instance = Instance::new(Arc::new(settings()), at(0));
        let mut out = Vec::new();
        let conditions = InstanceConditions { release_path: way_out, ..faulty(&settings(), fault.clone()) };
        instance.start(at(0), conditions, resources(), Some(&past), false, &mut out);
        assert_eq!(out.iter().map(describe).collect::<Vec<_>>(), expected, "{way_out:?}");
    }
}

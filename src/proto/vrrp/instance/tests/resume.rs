//! Tests of how an instance resumes the state of a worker that died.

use super::*;

#[test]
fn saved_state_decides_how_an_instance_starts() {
    let saved = |state, last_advert| ResumeState {
        key: settings().key(),
        state,
        last_advert,
        is_notify_pending: false,
        replay: ReplayState::default(),
    };
    let resumed: &[&str] = &["advert 100", "add", "announce 5"];
    let cases = [
        (None, &["remove", "BACKUP"] as &[&str], State::Backup),
        (Some(saved(State::Master, at(0) - Duration::from_secs(3))), resumed, State::Master),
        (Some(saved(State::Master, at(0) - Duration::from_millis(3_001))), &[], State::Master),
        (Some(saved(State::Backup, Instant::ZERO)), &["remove"], State::Backup),
        (Some(saved(State::Fault, Instant::ZERO)), &["remove", "BACKUP"], State::Backup),
        (Some(saved(State::Init, Instant::ZERO)), &["remove", "BACKUP"], State::Backup),
    ];
    for (saved, expected, next_state) in cases {
        let mut instance = Instance::new(Arc::new(settings()), at(60_000));
        let mut out = Vec::new();
        instance.start(at(0), healthy(&settings()), resources(), saved.as_ref(), false, &mut out);
        assert_eq!(out.iter().map(describe).collect::<Vec<_>>(), expected, "{saved:?}");
        assert_eq!(instance.state(), next_state, "{saved:?}");
    }
}

#[test]
fn pending_notify_scripts_run_once_after_a_restart() {
    for (state, expected) in [
        (State::Master, &["advert 100", "add", "announce 5", "MASTER"] as &[&str]),
        (State::Backup, &["remove", "BACKUP"]),
    ] {
        let saved = ResumeState {
            key: settings().key(),
            state,
            last_advert: at(0),
            is_notify_pending: true,
            replay: ReplayState::default(),
        };
        let mut instance = Instance::new(Arc::new(settings()), at(0));
        let mut out = Vec::new();
        instance.start(at(0), healthy(&settings()), resources(), Some(&saved), false, &mut out);
        assert_eq!(out.iter().map(describe).collect::<Vec<_>>(), expected);
        assert!(!instance.notifier().must_renotify());
    }
}

#[test]
fn leftover_vips_are_removed_even_without_a_source_address() {
    let saved = ResumeState {
        key: settings().key(),
        state: State::Master,
        last_advert: at(0),
        is_notify_pending: false,
        replay: ReplayState::default(),
    };
    for saved in [None, Some(&saved)] {
        let mut instance = Instance::new(Arc::new(settings()), at(0));
        let mut out = Vec::new();
        let nowhere = InstanceConditions { path: None, ..faulty(&settings(), Fault::NoSource) };
        instance.start(at(0), nowhere, resources(), saved, false, &mut out);
        assert_eq!(out.iter().map(describe).collect::<Vec<_>>(), ["remove", "FAULT"]);
    }
}

#[test]
fn resumed_master_with_a_fault_sends_priority_0() {
    let saved = ResumeState {
        key: settings().key(),
        state: State::Master,
        last_advert: at(0),
        is_notify_pending: false,
        replay: ReplayState::default(),
    };
    let fault = Fault::Script("check".to_owned());
    let open = healthy(&settings()).release_path;
    for (release_path, expected) in
        [(open, &["advert 0", "remove", "FAULT"] as &[&str]), (None, &["remove", "FAULT"])]
    {
        let mut instance = Instance::new(Arc::new(settings()), at(0));
        let mut out = Vec::new();
        let conditions = InstanceConditions { release_path, ..faulty(&settings(), fault.clone()) };
        instance.start(at(0), conditions, resources(), Some(&saved), false, &mut out);
        assert_eq!(out.iter().map(describe).collect::<Vec<_>>(), expected, "{release_path:?}");
    }
}

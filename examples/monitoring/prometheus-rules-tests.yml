# promtool test rules examples/monitoring/prometheus-rules-tests.yml
#
# tests/system/daemon/monitoring/verdicts also evaluates the rules on the metrics of real clusters.
rule_files:
  - prometheus-rules.yml
evaluation_interval: 1m

tests:
  - name: a total outage stays critical
    interval: 1m
    input_series:
      - series: up{job="vrrpd", instance="a"}
        values: 1x5 0x200
      - series: vrrpd_vip_verdict{job="vrrpd", instance="a", name="web", vrid="51", address="10.0.0.100", verdict="served"}
        values: 1x5 stale
      - series: vrrpd_instance_state{job="vrrpd", instance="a", name="web", state="master"}
        values: 1x5 stale
    promql_expr_test:
      - expr: &firing count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 3h
        exp_samples:
          - {labels: '{alertname="VrrpNobodyServes", severity="critical"}', value: 1}
          - {labels: '{alertname="VrrpDaemonAway", severity="warning"}', value: 1}

  - name: a VIP that was removed before its node went down is not missed
    interval: 1m
    input_series:
      - series: up{job="vrrpd", instance="a"}
        values: 1x10 0x10
      - series: vrrpd_vip_verdict{job="vrrpd", instance="a", name="web", vrid="51", address="10.0.0.100", verdict="served"}
        values: 1x5 stale
      - series: vrrpd_instance_state{job="vrrpd", instance="a", name="web", state="master"}
        values: 1x5 stale
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="VrrpDaemonAway", severity="warning"}', value: 1}

  - name: a node with another VRID may take over
    interval: 1m
    input_series:
      - series: up{job="vrrpd", instance="a"}
        values: 1x5 0x200
      - series: vrrpd_vip_verdict{job="vrrpd", instance="a", name="web", vrid="51", address="10.0.0.100", verdict="served"}
        values: 1x5 stale
      - series: vrrpd_instance_state{job="vrrpd", instance="a", name="web", state="master"}
        values: 1x5 stale
      - series: vrrpd_address_held{job="vrrpd", instance="b", address="10.0.0.100"}
        values: 0x5 1x15
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="VrrpDaemonAway", severity="warning"}', value: 1}

  - name: a backup may go down while a master that is not scraped holds the VIP
    interval: 1m
    input_series:
      - series: up{job="vrrpd", instance="a"}
        values: 1x5 0x200
      - series: vrrpd_vip_verdict{job="vrrpd", instance="a", name="web", vrid="51", address="10.0.0.100", verdict="served"}
        values: 1x5 stale
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="VrrpDaemonAway", severity="warning"}', value: 1}

  - name: fe80::1 on two links is no split brain
    interval: 1m
    input_series:
      - series: vrrpd_vip_verdict{job="vrrpd", instance="a", name="web", vrid="51", address="fe80::1", verdict="served"}
        values: 1x20
      - series: vrrpd_instance_state{job="vrrpd", instance="a", name="web", state="master"}
        values: 1x20
      - series: vrrpd_vip_verdict{job="vrrpd", instance="b", name="dmz", vrid="51", address="fe80::1", verdict="served"}
        values: 1x20
      - series: vrrpd_instance_state{job="vrrpd", instance="b", name="dmz", state="master"}
        values: 1x20
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples: []

  - name: lost traffic is critical except on a backup
    interval: 1m
    input_series:
      - series: vrrpd_instance_state{job="vrrpd", instance="a", name="web", state="master"}
        values: 1x20
      - series: vrrpd_instance_state{job="vrrpd", instance="b", name="web", state="master"}
        values: 0x20
      - series: vrrpd_virtual_server_up{job="vrrpd", instance="a"}
        values: 0x20
      - series: vrrpd_virtual_server_up{job="vrrpd", instance="b"}
        values: 0x20
      - series: vrrpd_virtual_server_up{job="vrrpd", instance="c"}
        values: 0x20
      - series: vrrpd_problem{job="vrrpd", instance="a", code="sysctl_failed", severity="critical", object="web"}
        values: 1x20
      - series: vrrpd_problem{job="vrrpd", instance="b", code="sysctl_failed", severity="critical", object="web"}
        values: 1x20
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="VirtualServerWithoutQuorum", severity="critical"}', value: 2}
          - {labels: '{alertname="VrrpTrafficLost", severity="critical"}', value: 1}
          - {labels: '{alertname="VrrpProblem", severity="warning"}', value: 2}

  - name: a failed stop is critical on a backup too, unless the node reports it as a warning
    interval: 1m
    input_series:
      - series: vrrpd_instance_state{job="vrrpd", instance="a", name="web", state="master"}
        values: 1x20
      - series: vrrpd_instance_state{job="vrrpd", instance="b", name="web", state="master"}
        values: 0x20
      - series: vrrpd_problem{job="vrrpd", instance="a", code="service_stop_failed", severity="critical", object="fs"}
        values: 1x20
      - series: vrrpd_problem{job="vrrpd", instance="b", code="service_stop_failed", severity="critical", object="db"}
        values: 1x20
      - series: vrrpd_problem{job="vrrpd", instance="a", code="service_stop_failed", severity="warning", object="app"}
        values: 1x20
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="VrrpTrafficLost", severity="critical"}', value: 2}
          - {labels: '{alertname="VrrpProblem", severity="warning"}', value: 3}

  - name: any problem is one warning if it lasts, even with gaps or a changing severity
    interval: 1m
    input_series:
      - series: vrrpd_problem{job="vrrpd", instance="a", code="a_future_code", severity="warning", object="web"}
        values: 1x8 stale
      - series: vrrpd_problem{job="vrrpd", instance="a", code="a_future_code", severity="critical", object="web"}
        values: _x9 1x10
      - series: vrrpd_problem{job="vrrpd", instance="a", code="process_restarting", severity="critical", object="web"}
        values: 1 stale 1 stale 1 stale 1 stale 1 stale 1
      - series: vrrpd_problem{job="vrrpd", instance="a", code="check_failed", severity="critical", object="web"}
        values: _x8 1x1 stale
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="VrrpProblem", severity="warning"}', value: 2}

  - name: an outage is no warning as well, but a failing observer is
    interval: 1m
    input_series:
      - series: vrrpd_problem{job="vrrpd", instance="a", code="client_probe_failed", severity="critical", object="web"}
        values: 1x10
      - series: vrrpd_problem{job="vrrpd", instance="b", code="client_probe_failed", severity="warning", object="db"}
        values: 1x10
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="VrrpProblem", severity="warning"}', value: 1}

  - name: a standby that cannot be polled
    interval: 1m
    input_series:
      - series: vrrpd_problem{job="vrrpd", instance="a", code="no_standby", severity="warning", object="web"}
        values: 1x20
      - series: vrrpd_node_reachable{job="vrrpd", instance="a", node="b"}
        values: 0x20
      - series: up{job="vrrpd", instance="b"}
        values: 1x10 0x10
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="VrrpNoStandby", severity="warning"}', value: 1}
          - {labels: '{alertname="VrrpNodeUnreachable", severity="warning"}', value: 1}
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="VrrpNoStandby", severity="warning"}', value: 1}
          - {labels: '{alertname="VrrpDaemonAway", severity="warning"}', value: 1}

  - name: one failover is not flapping
    interval: 1m
    input_series:
      - series: vrrpd_transitions_total{job="vrrpd", instance="a", name="web", to="master"}
        values: 0x10 1x10
      - series: vrrpd_transitions_total{job="vrrpd", instance="a", name="db", to="master"}
        values: 0+1x20
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="VrrpFlapping", severity="warning"}', value: 1}

  - name: planned moves are not flapping, and do not hide it
    interval: 1m
    input_series:
      - series: vrrpd_transitions_total{job="vrrpd", instance="a", name="web", to="backup", reason="maintenance"}
        values: 0x5 1 1 2 2 3x30
      - series: vrrpd_transitions_total{job="vrrpd", instance="a", name="web", to="master", reason="preempted"}
        values: 0x6 1 1 2 2 3x29
      - series: vrrpd_transitions_total{job="vrrpd", instance="b", name="web", to="master", reason="preempted"}
        values: 0x5 1 1 2 2 3x5 4+1x10
    promql_expr_test:
      - expr: *firing
        eval_time: 15m
        exp_samples: []
      - expr: *firing
        eval_time: 21m
        exp_samples:
          - {labels: '{alertname="VrrpFlapping", severity="warning"}', value: 1}

  - name: a reboot in maintenance is no alert for an hour, but one after the maintenance or as a master is
    interval: 1m
    input_series:
      - series: up{job="vrrpd", instance="in"}
        values: 1x5 0x80
      - series: vrrpd_instance_maintenance{job="vrrpd", instance="in", name="web"}
        values: 0x4 1 stale
      - series: up{job="vrrpd", instance="after"}
        values: 1x5 0x80
      - series: vrrpd_instance_maintenance{job="vrrpd", instance="after", name="web"}
        values: 1x4 0 stale
      - series: up{job="vrrpd", instance="master"}
        values: 1x5 0x80
      - series: vrrpd_instance_maintenance{job="vrrpd", instance="master", name="web"}
        values: 1x5 stale
      - series: vrrpd_instance_state{job="vrrpd", instance="master", name="db", state="master"}
        values: 1x5 stale
    promql_expr_test:
      - expr: group by (instance) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{instance="after"}', value: 1}
          - {labels: '{instance="master"}', value: 1}
      - expr: *firing
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="VrrpDaemonAway", severity="warning"}', value: 3}

  - name: a paused client probe is a warning only on a backup, and if no other node verifies the VIP
    interval: 1m
    input_series:
      - series: vrrpd_client_probe_state{job="vrrpd", instance="a", name="web", state="paused"}
        values: 1x40
      - series: vrrpd_instance_state{job="vrrpd", instance="a", name="web", state="master"}
        values: 1x40
      - series: vrrpd_vip_verification{job="vrrpd", instance="a", name="web", result="unverified"}
        values: 1x40
      - series: vrrpd_client_probe_state{job="vrrpd", instance="b", name="web", state="paused"}
        values: 1x40
      - series: vrrpd_instance_state{job="vrrpd", instance="b", name="web", state="master"}
        values: 0x40
      - series: vrrpd_vip_verification{job="vrrpd", instance="b", name="web", result="unverified"}
        values: 1x40
      - series: vrrpd_client_probe_state{job="vrrpd", instance="b", name="db", state="paused"}
        values: 1x40
      - series: vrrpd_instance_state{job="vrrpd", instance="b", name="db", state="master"}
        values: 0x40
      - series: vrrpd_vip_verification{job="vrrpd", instance="b", name="db", result="verified"}
        values: 1x40
    promql_expr_test:
      - expr: group by (alertname, instance, name) (ALERTS{alertstate="firing"})
        eval_time: 35m
        exp_samples:
          - {labels: '{alertname="VrrpClientProbePaused", instance="b", name="web"}', value: 1}

  - name: flapping is reported as a whole number
    interval: 40s
    input_series:
      - series: vrrpd_transitions_total{job="vrrpd", instance="a", name="web", to="master"}
        values: 1x20 2 3 4x10
    alert_rule_test:
      - alertname: VrrpFlapping
        eval_time: 20m
        exp_alerts:
          - exp_labels: {instance: a, name: web, severity: warning}
            exp_annotations:
              summary: "web is flapping: a became MASTER 3 times in 15 minutes"
              description: "Run `vrrpd why web` to see the cause of each transition."

  - name: the hold after an automatic switchover is reported, but not that of a command two days later
    interval: 1m
    input_series:
      - series: vrrpd_problem{job="vrrpd", instance="a", code="switchover_hold", severity="warning", object="web"}
        values: _x10 1x60 stale _x2880 1x60
      - series: vrrpd_transitions_total{job="vrrpd", instance="a", name="web", to="backup", reason="client_probe"}
        values: _x10 1x3000
    promql_expr_test:
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="VrrpSwitchedOver", severity="warning"}', value: 1}
      - expr: *firing
        eval_time: 50h
        exp_samples: []

  - name: maintenance is reported only after a day
    interval: 1m
    input_series:
      - series: vrrpd_problem{job="vrrpd", instance="a", code="maintenance", severity="warning", object="web"}
        values: 1x1500
    promql_expr_test:
      - expr: *firing
        eval_time: 23h
        exp_samples: []
      - expr: *firing
        eval_time: 25h
        exp_samples:
          - {labels: '{alertname="VrrpMaintenanceForgotten", severity="info"}', value: 1}

  - name: a crash loop pages although the service is up at every evaluation
    interval: 10s
    input_series:
      - series: vrrpd_vip_verdict{job="vrrpd", instance="a", name="web", verdict="master_failing", severity="critical"}
        values: _ 1x4 stale 1x4 stale 1x4 stale 1x4 stale
      - series: vrrpd_vip_verdict{job="vrrpd", instance="a", name="web", verdict="served", severity="ok"}
        values: 1 stale _x4 1 stale _x4 1 stale _x4 1 stale _x4 1x12
    promql_expr_test:
      - expr: *firing
        eval_time: 4m
        exp_samples:
          - {labels: '{alertname="VrrpMasterFailing", severity="critical"}', value: 1}
      - expr: *firing
        eval_time: 5m
        exp_samples: []

  - name: a node that receives no adverts does not page while the master is scraped
    interval: 1m
    input_series:
      - series: vrrpd_vip_verdict{job="vrrpd", instance="a", name="web", vrid="51", address="10.0.0.100", verdict="served"}
        values: 1x10
      - series: vrrpd_instance_state{job="vrrpd", instance="a", name="web", state="master"}
        values: 1x10
      - series: vrrpd_vip_verdict{job="vrrpd", instance="b", name="web", vrid="51", address="10.0.0.100", verdict="no_master"}
        values: 1x10
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples: []

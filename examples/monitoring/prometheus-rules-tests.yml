# promtool test rules examples/monitoring/prometheus-rules-tests.yml
rule_files:
  - prometheus-rules.yml
evaluation_interval: 1m

tests:
  - name: a healthy pair with one failover raises no alert
    interval: 1m
    input_series:
      - series: up{job="vrrpd", instance="a"}
        values: 1x30
      - series: up{job="vrrpd", instance="b"}
        values: 1x30
      - series: vrrpd_up{instance="a"}
        values: 1x30
      - series: vrrpd_address_served{address="10.0.0.100", name="web", instance="a"}
        values: 1x10 0x20
      - series: vrrpd_address_served{address="10.0.0.100", name="web", instance="b"}
        values: 0x10 1x20
      - series: vrrpd_address_ready{address="10.0.0.100", name="web", instance="a"}
        values: 1x30
      - series: vrrpd_address_ready{address="10.0.0.100", name="web", instance="b"}
        values: 1x30
      - series: vrrpd_instance_state{name="web", state="fault", instance="a"}
        values: 0x30
      - series: vrrpd_transitions_total{name="web", to="master", reason="silence", instance="b"}
        values: 0x10 1x20
      - series: vrrpd_packets_rejected_total{name="web", instance="a"}
        values: 3x30
      - series: vrrpd_config_last_reload_successful{instance="a"}
        values: 1x30
    alert_rule_test:
      - {eval_time: 25m, alertname: VrrpTwoNodesServe}
      - {eval_time: 25m, alertname: VrrpNobodyServes}
      - {eval_time: 25m, alertname: VrrpNoReserve}
      - {eval_time: 25m, alertname: VrrpDaemonAway}
      - {eval_time: 25m, alertname: VrrpInstanceInFault}
      - {eval_time: 25m, alertname: VrrpFlapping}
      - {eval_time: 25m, alertname: VrrpNodesDisagree}
      - {eval_time: 25m, alertname: VrrpConfigurationRefused}
      - {eval_time: 25m, alertname: VrrpMaintenanceForgotten}

  - name: a router that goes on as master beside ours
    interval: 1m
    input_series:
      - series: vrrpd_instance_conflict{name="web", kind="second_master", instance="a"}
        values: _x2 1x5
    alert_rule_test:
      - {eval_time: 2m, alertname: VrrpConflict}
      - eval_time: 5m
        alertname: VrrpConflict
        exp_alerts:
          - exp_labels: {severity: critical, name: web, kind: second_master, instance: a}
            exp_annotations:
              summary: "web on a has a conflict: second_master"
              description: vrrpd why web names the other router.

  - name: two nodes that do not hear each other
    interval: 1m
    input_series:
      - series: vrrpd_address_served{address="10.0.0.100", name="web", instance="a"}
        values: 1x10
      - series: vrrpd_address_served{address="10.0.0.100", name="web", instance="b"}
        values: 0x2 1x8
    alert_rule_test:
      - eval_time: 3m
        alertname: VrrpTwoNodesServe
      - eval_time: 5m
        alertname: VrrpTwoNodesServe
        exp_alerts:
          - exp_labels: {severity: critical, address: 10.0.0.100}
            exp_annotations:
              summary: 2 nodes have 10.0.0.100
              description: "They do not hear each other: a firewall or a switch drops their adverts. tcpdump -ni INTERFACE proto 112 on each node shows who says what."

  - name: a node in FAULT beside one that is gone
    interval: 1m
    input_series:
      - series: up{job="vrrpd", instance="b"}
        values: 1x5 0x10
      - series: vrrpd_address_served{address="10.0.0.100", name="web", instance="a"}
        values: 0x15
      - series: vrrpd_address_ready{address="10.0.0.100", name="web", instance="a"}
        values: 0x15
      - series: vrrpd_instance_state{name="web", state="fault", instance="a"}
        values: 1x15
    alert_rule_test:
      - eval_time: 10m
        alertname: VrrpNobodyServes
        exp_alerts:
          - exp_labels: {severity: critical, address: 10.0.0.100}
            exp_annotations:
              summary: No node has 10.0.0.100
              description: vrrpd status on each node says what keeps it from serving.
      - eval_time: 10m
        alertname: VrrpNoReserve
        exp_alerts:
          - exp_labels: {severity: warning, address: 10.0.0.100}
            exp_annotations:
              summary: No second node would take 10.0.0.100 over
              description: For pairs and larger groups of nodes; leave it out where an address has one node.
      - eval_time: 10m
        alertname: VrrpDaemonAway
        exp_alerts:
          - exp_labels: {severity: warning, instance: b, job: vrrpd}
            exp_annotations: {summary: vrrpd on b does not answer}
      - eval_time: 10m
        alertname: VrrpInstanceInFault
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, name: web, state: fault}
            exp_annotations:
              summary: web on a is in FAULT
              description: vrrpd why web says what is missing there.

  - name: an address that moves all the time, and nodes that disagree
    interval: 1m
    input_series:
      - series: vrrpd_transitions_total{name="web", to="master", reason="silence", instance="a"}
        values: 0+1x30
      - series: vrrpd_packets_rejected_total{name="web", instance="a"}
        values: 0+60x30
    alert_rule_test:
      - eval_time: 20m
        alertname: VrrpFlapping
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, name: web}
            exp_annotations: {summary: "web is flapping: a took it 15 times in 15 minutes"}
      - eval_time: 20m
        alertname: VrrpNodesDisagree
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, name: web}
            exp_annotations:
              summary: a rejects adverts for web
              description: Interval, password or version differ between the nodes; vrrpd_packets_rejected_by_reason_total says which.

  - name: a real server that is down, and a pool that lost its quorum with it
    interval: 1m
    input_series:
      - series: vrrpd_virtual_server_up{virtual_server="10.0.0.100:80/tcp", instance="a"}
        values: 0x15
      - series: vrrpd_real_server_up{virtual_server="10.0.0.100:80/tcp", real_server="10.0.0.5:80", instance="a"}
        values: 0x15
    alert_rule_test:
      - eval_time: 10m
        alertname: VirtualServerWithoutQuorum
        exp_alerts:
          - exp_labels: {severity: critical, instance: a, virtual_server: "10.0.0.100:80/tcp"}
            exp_annotations:
              summary: Too few real servers of 10.0.0.100:80/tcp are up on a
              description: vrrpd status 10.0.0.100:80/tcp says what each check found.
      - eval_time: 10m
        alertname: RealServerDown
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, virtual_server: "10.0.0.100:80/tcp", real_server: "10.0.0.5:80"}
            exp_annotations: {summary: "10.0.0.5:80 of 10.0.0.100:80/tcp gets no traffic from a"}

  - name: what was forgotten
    interval: 1m
    input_series:
      - series: vrrpd_config_last_reload_successful{instance="a"}
        values: 0x1600
      - series: vrrpd_instance_maintenance{name="web", instance="a"}
        values: 1x1600
    alert_rule_test:
      - eval_time: 23h
        alertname: VrrpMaintenanceForgotten
      - eval_time: 25h
        alertname: VrrpMaintenanceForgotten
        exp_alerts:
          - exp_labels: {severity: info, instance: a, name: web}
            exp_annotations: {summary: web on a has been in maintenance for a day}
      - eval_time: 25h
        alertname: VrrpConfigurationRefused
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: a runs an old configuration, since the new one cannot be used
              description: vrrpd -t names the line.

  - name: a quick recovery of a service raises no alert, a lasting failure does
    interval: 1m
    input_series:
      - series: vrrpd_service_failed{takeover="web", service="db", instance="a"}
        values: 0 1 0x8 1x10
      - series: vrrpd_takeover_vip_blocked{takeover="web", instance="a"}
        values: 0 1 0x8 1x10
      - series: vrrpd_takeover_gave_up{takeover="web", instance="a"}
        values: 0x10 1x10
      - series: vrrpd_takeover_stop_failed{takeover="web", instance="a"}
        values: 0x10 1x10
    alert_rule_test:
      - {eval_time: 1m, alertname: VrrpServiceFailed}
      - {eval_time: 1m, alertname: VrrpServiceBlocksVip}
      - {eval_time: 5m, alertname: VrrpServicesGivenUp}
      - {eval_time: 5m, alertname: VrrpServiceStopFailed}
      - eval_time: 15m
        alertname: VrrpServiceFailed
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, takeover: web, service: db}
            exp_annotations:
              summary: Service db has failed on a
              description: vrrpd status shows its exit reason; vrrpd service db cleanup clears the failure.
      - eval_time: 15m
        alertname: VrrpServiceBlocksVip
        exp_alerts:
          - exp_labels: {severity: critical, instance: a, takeover: web}
            exp_annotations:
              summary: a won the election for web, but a service keeps the VIP down
              description: vrrpd status names the service and shows its exit reason.
      - eval_time: 15m
        alertname: VrrpServicesGivenUp
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, takeover: web}
            exp_annotations:
              summary: a has the lowest priority for web because its services failed
              description: vrrpd status names the service; vrrpd service NAME cleanup restores the priority.
      - eval_time: 11m
        alertname: VrrpServiceStopFailed
        exp_alerts:
          - exp_labels: {severity: critical, instance: a, takeover: web}
            exp_annotations:
              summary: A service of web failed to stop on a and may still run there
              description: vrrpd status names it. Stop it by hand, then run vrrpd service NAME cleanup.

  - name: a service that stays unmanaged
    interval: 1m
    input_series:
      - series: vrrpd_service_unmanaged{takeover="web", service="db", instance="a"}
        values: 1x70
    alert_rule_test:
      - {eval_time: 55m, alertname: VrrpServiceUnmanaged}
      - eval_time: 65m
        alertname: VrrpServiceUnmanaged
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, takeover: web, service: db}
            exp_annotations:
              summary: Service db on a has not been monitored for an hour
              description: vrrpd service db manage resumes its monitoring.

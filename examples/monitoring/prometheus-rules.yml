# Alerts for nodes with vrrpd, whose metrics Prometheus scrapes as the job "vrrpd":
#
#   scrape_configs:
#     - job_name: vrrpd
#       static_configs:
#         - targets: [10.0.0.1:9165, 10.0.0.2:9165]     # `@vrrpd metrics 10.0.0.1:9165` in global_defs
#
# Tests: promtool test rules examples/monitoring/prometheus-rules-tests.yml
groups:
  - name: vrrpd
    rules:
      - alert: VrrpTwoNodesServe
        expr: sum by (address) (vrrpd_address_served) > 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} nodes have {{ $labels.address }}"
          description: "They do not hear each other: a firewall or a switch drops their adverts. tcpdump -ni INTERFACE proto 112 on each node shows who says what."

      - alert: VrrpNobodyServes
        expr: sum by (address) (vrrpd_address_served) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "No node has {{ $labels.address }}"
          description: "vrrpd status on each node says what keeps it from serving."

      - alert: VrrpNoReserve
        expr: sum by (address) (vrrpd_address_ready) < 2
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "No second node would take {{ $labels.address }} over"
          description: "For pairs and larger groups of nodes; leave it out where an address has one node."

      - alert: VrrpDaemonAway
        expr: up{job="vrrpd"} == 0 or vrrpd_up == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "vrrpd on {{ $labels.instance }} does not answer"

      - alert: VrrpInstanceInFault
        expr: vrrpd_instance_state{state="fault"} == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.name }} on {{ $labels.instance }} is in FAULT"
          description: "vrrpd why {{ $labels.name }} says what is missing there."

      - alert: VrrpFlapping
        expr: sum by (instance, name) (increase(vrrpd_transitions_total{to="master"}[15m])) > 3
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.name }} is flapping: {{ $labels.instance }} took it {{ $value | humanize }} times in 15 minutes"

      - alert: VrrpConflict
        expr: vrrpd_instance_conflict == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.name }} on {{ $labels.instance }} has a conflict: {{ $labels.kind }}"
          description: "vrrpd why {{ $labels.name }} names the other router."

      - alert: VrrpNodesDisagree
        expr: sum by (instance, name) (increase(vrrpd_packets_rejected_total[10m])) > 5
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} rejects adverts for {{ $labels.name }}"
          description: "Interval, password or version differ between the nodes; vrrpd_packets_rejected_by_reason_total says which."

      - alert: VrrpServiceStopFailed
        expr: vrrpd_takeover_stop_failed == 1
        labels:
          severity: critical
        annotations:
          summary: "A service of {{ $labels.takeover }} failed to stop on {{ $labels.instance }} and may still run there"
          description: "vrrpd status names it. Stop it by hand, then run vrrpd service NAME cleanup."

      - alert: VrrpServiceBlocksVip
        expr: vrrpd_takeover_vip_blocked == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} won the election for {{ $labels.takeover }}, but a service keeps the VIP down"
          description: "vrrpd status names the service and shows its exit reason."

      - alert: VrrpServiceFailed
        expr: vrrpd_service_failed == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Service {{ $labels.service }} has failed on {{ $labels.instance }}"
          description: "vrrpd status shows its exit reason; vrrpd service {{ $labels.service }} cleanup clears the failure."

      - alert: VrrpServicesGivenUp
        expr: vrrpd_takeover_gave_up == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has the lowest priority for {{ $labels.takeover }} because its services failed"
          description: "vrrpd status names the service; vrrpd service NAME cleanup restores the priority."

      - alert: VrrpServiceUnmanaged
        expr: vrrpd_service_unmanaged == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "Service {{ $labels.service }} on {{ $labels.instance }} has not been monitored for an hour"
          description: "vrrpd service {{ $labels.service }} manage resumes its monitoring."

      - alert: VirtualServerWithoutQuorum
        expr: vrrpd_virtual_server_up == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Too few real servers of {{ $labels.virtual_server }} are up on {{ $labels.instance }}"
          description: "vrrpd status {{ $labels.virtual_server }} says what each check found."

      - alert: RealServerDown
        expr: vrrpd_real_server_up == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.real_server }} of {{ $labels.virtual_server }} gets no traffic from {{ $labels.instance }}"

      - alert: VrrpConfigurationRefused
        expr: vrrpd_config_last_reload_successful == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} runs an old configuration, since the new one cannot be used"
          description: "vrrpd -t names the line."

      - alert: VrrpMaintenanceForgotten
        expr: vrrpd_instance_maintenance == 1
        for: 24h
        labels:
          severity: info
        annotations:
          summary: "{{ $labels.name }} on {{ $labels.instance }} has been in maintenance for a day"

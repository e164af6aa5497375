# Alert rules for vrrpd. They expect Prometheus to scrape each node in the job "vrrpd":
#
#   scrape_configs:
#     - job_name: vrrpd
#       static_configs:
#         - targets: [10.0.0.1:9165, 10.0.0.2:9165]     # `@vrrpd metrics 10.0.0.1:9165` in global_defs
#
# A critical alert means that clients are affected now. A failed node whose peer has taken over is a warning.
# The labels `job`, `vrid` and `address` identify a VIP across nodes.
#
# Tests: promtool test rules examples/monitoring/prometheus-rules-tests.yml
groups:
  - name: vrrpd-outages
    rules:
      # The VIPs for which a node knows no other holder. The series lasts while that node is down or has no link, because
      # a total outage leaves no node to report it. Removing the node from the scrape targets ends it.
      - record: vrrpd:vip_without_other_holder
        expr: |
          group by (job, instance, name, vrid, address) (
            vrrpd_vip_verdict{verdict="no_master"}
            or (vrrpd_vip_verdict and on (job, instance, name) vrrpd_instance_state{state="master"} == 1)
            or (vrrpd:vip_without_other_holder and on (job, instance) (up == 0 or vrrpd_up == 0))
            or (vrrpd:vip_without_other_holder and on (job, instance, name) vrrpd_vip_verdict{verdict="unknown"})
          )

      # A master outweighs a node whose firewall drops its adverts.
      # The last condition covers a holder that has the VIP under another VRID.
      - alert: VrrpNobodyServes
        expr: |
          group by (job, name, vrid, address) (
            (
              vrrpd_vip_verdict{verdict="no_master"}
              unless on (job, vrid, address) (
                vrrpd_vip_verdict{verdict!="no_master", address!="", address!~"fe80:.*"}
                and on (job, instance, name) vrrpd_instance_state{state="master"} == 1
              )
            )
            or (
              vrrpd:vip_without_other_holder
              unless on (job, vrid, address) vrrpd_vip_verdict{verdict!="unknown"}
              unless on (job, address) vrrpd_address_held{address!~"fe80:.*"} == 1
            )
          )
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "No reachable node holds the VIP {{ $labels.address }} of {{ $labels.name }}"
          description: "Check that the nodes are running, then run `vrrpd why {{ $labels.name }}` on each."

      # Counting the masters detects a complete partition. Link-local VIPs are not counted: every link may have fe80::1.
      - alert: VrrpTwoNodesServe
        expr: |
          group by (job, vrid, address) (vrrpd_vip_verdict{verdict="split_brain"})
          or count by (job, vrid, address) (
            group by (job, instance, vrid, address) (
              vrrpd_vip_verdict{address!="", address!~"fe80:.*"}
              and on (job, instance, name) vrrpd_instance_state{state="master"} == 1
            )
          ) > 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Split brain: several nodes hold the VIP {{ $labels.address }} (VRID {{ $labels.vrid }})"
          description: "Run `vrrpd doctor` on each node, and allow VRRP (IP protocol 112, or 51 with `auth_type AH`) in both directions."

      # A failing `client_probe` gives this verdict too.
      # The second part covers a service in a crash loop, whose brief recoveries would reset the alert.
      - alert: VrrpMasterFailing
        expr: |
          group by (job, name, vrid, address) (
            vrrpd_vip_verdict{verdict="master_failing", severity="critical"}
            or (
              max_over_time(vrrpd_vip_verdict{verdict="master_failing", severity="critical"}[2m])
              and on (job, instance, name)
                sum by (job, instance, name) (count_over_time(vrrpd_vip_verdict{verdict="master_failing"}[2m]))
                / sum by (job, instance, name) (count_over_time(vrrpd_vip_verdict[2m])) > 0.7
            )
          )
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The VIP {{ $labels.address }} of {{ $labels.name }} is on a node that fails its checks or client probe"
          description: "Run `vrrpd status` on each node, and repair what it reports."

      # This rule and the next ignore a node that has instances but is MASTER of none, because it receives no traffic.
      - alert: VirtualServerWithoutQuorum
        expr: |
          vrrpd_virtual_server_up == 0
          unless on (job, instance) max by (job, instance) (vrrpd_instance_state{state="master"}) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Virtual server {{ $labels.virtual_server }} is down on {{ $labels.instance }}"
          description: "Run `vrrpd why {{ $labels.virtual_server }}` to see the health check results."

      # A service that has failed to stop counts on any node, because it may now run on two.
      - alert: VrrpTrafficLost
        expr: |
          (
            vrrpd_problem{severity="critical", code=~"default_route_lost|duplicate_address|ipvs_rejected|sysctl_failed|vip_blocked"}
            unless on (job, instance) max by (job, instance) (vrrpd_instance_state{state="master"}) == 0
          )
          or vrrpd_problem{severity="critical", code="service_stop_failed"}
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} loses traffic or endangers data: {{ $labels.code }} ({{ $labels.kind }} {{ $labels.object }})"
          description: "Run `vrrpd status` there to see the cause and the remedy."

  - name: vrrpd-warnings
    rules:
      # The range bridges the gaps of a problem that comes and goes, such as process_restarting.
      # The outages are left to the critical rules above, and flapping to VrrpFlapping.
      - alert: VrrpProblem
        expr: |
          max without (severity) (
            max_over_time(vrrpd_problem{
              code!~"maintenance|moves_paused|no_standby|switchover_hold|no_master|master_failing|client_probe_failed|flapping"
            }[2m])
            or vrrpd_problem{code=~"no_master|client_probe_failed", severity="warning"}
          )
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} reports {{ $labels.code }} ({{ $labels.kind }} {{ $labels.object }})"
          description: "Run `vrrpd status` there to see the cause and the remedy."

      # Needs the `nodes` line in global_defs. A standby in maintenance does not raise it.
      - alert: VrrpNoStandby
        expr: vrrpd_problem{code="no_standby"}
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.object }} is MASTER on {{ $labels.instance }} and has no standby"
          description: "A failover is not possible. Run `vrrpd nodes` to see why no other node can take over."

      # With `client_probe ... failover`, clients are served again, and only this hold shows that a node needs repair.
      # The counter tells it from the hold after a command. Its series appears with the first such switchover.
      - alert: VrrpSwitchedOver
        expr: |
          vrrpd_problem{code="switchover_hold"} and on (job, instance) (
            vrrpd_transitions_total{reason="client_probe"}
            unless vrrpd_transitions_total{reason="client_probe"} == vrrpd_transitions_total offset 1d
          )
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has given up {{ $labels.object }}, because it did not answer the client probe"
          description: "Run `vrrpd status` there to see the probe's error. After the repair, run `vrrpd switchover --back`."

      # A backup's client probe that never runs would leave an outage unnoticed.
      - alert: VrrpClientProbePaused
        expr: |
          vrrpd_client_probe_state{state="paused"}
          and on (job, instance, name) vrrpd_instance_state{state="master"} == 0
          and on (job, instance, name) vrrpd_vip_verification{result="unverified"}
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "The client probe of {{ $labels.name }} is paused on {{ $labels.instance }}, so the VIP is unverified"
          description: "Run `vrrpd status` there to see the reason."

      # A node gets an hour for its reboot if, at its last scrape, it was in maintenance and MASTER of no instance.
      - alert: VrrpDaemonAway
        expr: |
          vrrpd_up == 0 or (
            up{job="vrrpd"} == 0
            unless on (job, instance) (
              last_over_time(vrrpd_instance_maintenance[1h]) == 1
              unless on (job, instance) last_over_time(vrrpd_instance_state{state="master"}[1h]) == 1
            )
          )
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "vrrpd on {{ $labels.instance }} is not responding"
          description: "Check the host, then run `systemctl status vrrpd` there."

      # Silent if Prometheus cannot reach that node either, because VrrpDaemonAway then fires.
      - alert: VrrpNodeUnreachable
        expr: vrrpd_node_reachable == 0 unless on (node) label_replace(up{job="vrrpd"} == 0, "node", "$1", "instance", "(.*)")
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot poll the node {{ $labels.node }}"
          description: "Run `vrrpd nodes` to see the reason. Check that node's listener and the firewalls between the nodes."

      # A planned move and its return make each node MASTER once, so each planned departure is subtracted. A sync group
      # is reported through the member that leads its changes.
      - alert: VrrpFlapping
        expr: |
          round(sum by (instance, name) (
            sum by (job, instance, name) (increase(vrrpd_transitions_total{to="master"}[15m]))
            - on (job, name) group_left () (
              sum by (job, name) (increase(vrrpd_transitions_total{to="backup", reason=~"switchover|maintenance|group"}[15m]))
              or 0 * group by (job, name) (vrrpd_transitions_total)
            )
          )) >= 3
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.name }} is flapping: {{ $labels.instance }} became MASTER {{ $value }} times in 15 minutes"
          description: "Run `vrrpd why {{ $labels.name }}` to see the cause of each transition."

      - alert: VrrpMaintenanceForgotten
        expr: vrrpd_problem{code=~"maintenance|moves_paused|switchover_hold"}
        for: 24h
        labels:
          severity: info
        annotations:
          summary: "{{ $labels.object }} has been in {{ $labels.code }} on {{ $labels.instance }} for a day"
          description: "Run `vrrpd maintenance off {{ $labels.object }}` when the work is done."

# Patches and reboots the Debian nodes of a pair one at a time, the backup first:
#     ansible-playbook -i inventory.yml patch.yml
# It stops at the first command that fails, and does not touch the node that serves then. After you have corrected the
# cause, or after an interruption, run it again. It continues with the node that it has left in maintenance.
- name: Find the role of each node
  hosts: load_balancers
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Wait for a node whose reboot an earlier run has begun
      ansible.builtin.wait_for_connection:
        timeout: 600

    - name: Read the status of vrrpd
      ansible.builtin.command: vrrpd status --json
      register: status_output
      changed_when: false
      check_mode: false
      # vrrpd may still be starting.
      until: status_output.rc == 0
      retries: 10
      delay: 3

    - name: Collect the states, and the reasons for any maintenance
      ansible.builtin.set_fact:
        patch_reason: patch.yml
        states: "{{ instances | map(attribute='state') | list }}"
        # A maintenance without `--reason` has no field `reason`.
        reasons: "{{ maintenances | map(attribute='reason') | map('default', '') | list }}"
      vars:
        instances: "{{ (status_output.stdout | from_json).instances }}"
        maintenances: "{{ instances | map(attribute='maintenance') | select | list }}"

    - name: Stop if an operator has put this node into maintenance, which the playbook would end
      ansible.builtin.assert:
        that: reasons | difference([patch_reason]) | length == 0
        fail_msg: "{{ inventory_hostname }} is already in maintenance. `vrrpd status` there shows the user and the reason."
        quiet: true

    - name: Group the nodes by their roles
      ansible.builtin.group_by:
        key: "vrrpd_{{ 'master' if 'master' in states else 'backup' }}"
      changed_when: false

- name: Patch one node at a time
  # Ansible takes the groups in this order. A node that an earlier run has left in maintenance is the backup.
  hosts: vrrpd_backup:vrrpd_master
  become: true
  gather_facts: false
  any_errors_fatal: true
  serial: 1
  tasks:
    - name: Move the VIPs away, verify that clients are served, and wait for the drain
      ansible.builtin.command: vrrpd maintenance on --all --reason {{ patch_reason }}
      changed_when: true

    - name: Install the patches
      ansible.builtin.apt:
        update_cache: true
        upgrade: dist

    - name: Reboot
      ansible.builtin.reboot:
        # The node is back only when vrrpd answers.
        test_command: vrrpd status

    - name: Wait for the health checks, rejoin the election, and verify any takeover
      ansible.builtin.command: vrrpd maintenance off --all
      changed_when: true

# Writes each node's configuration to rendered/NODE.conf. No node is contacted, so the template cannot use facts.
- name: Render the configurations
  hosts: load_balancers
  connection: local
  gather_facts: false
  vars:
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
  tasks:
    - name: Use the role's template and defaults
      ansible.builtin.import_role:
        name: vrrpd
        tasks_from: render

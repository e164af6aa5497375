- name: Create the output directory
  ansible.builtin.file:
    path: "{{ playbook_dir }}/rendered"
    state: directory
    mode: "0700"
  run_once: true

- name: Render the configuration
  ansible.builtin.template:
    src: keepalived.conf.j2
    dest: "{{ playbook_dir }}/rendered/{{ inventory_hostname }}.conf"
    mode: "0600"

# Unlike a restart, a reload does not move the VIP.
- name: Reload vrrpd
  ansible.builtin.command: vrrpd reload

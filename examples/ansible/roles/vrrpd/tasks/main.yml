- name: Configure VRRP
  ansible.builtin.template:
    src: keepalived.conf.j2
    dest: /etc/keepalived/keepalived.conf
    mode: "0640"
    validate: vrrpd -t -f %s
  notify: Reload vrrpd

- name: Start vrrpd
  ansible.builtin.service:
    name: vrrpd
    state: started
    enabled: true

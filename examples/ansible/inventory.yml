load_balancers:
  hosts:
    lb1:
      vrrpd_priority: 150
    lb2:
      vrrpd_priority: 100
  vars:
    vrrpd_vip: 192.0.2.100/24

# The inventory must set vrrpd_vip, and vrrpd_priority for each node.
vrrpd_interface: eth0
vrrpd_vrid: 51
vrrpd_check_url: http://127.0.0.1/health
# A failed check must lower the master's priority below the backup's.
vrrpd_check_weight: -60

# For https://pre-commit.com, with a vrrpd that is installed.
# See "Running the check before each commit" in docs/guides/ci.md.
- id: vrrpd-check-config
  name: check configurations of vrrpd and keepalived
  entry: vrrpd --check-config --deny failover
  language: system
  # An included file is not valid alone, so it is checked through its main file.
  files: (keepalived|vrrpd)[^/]*\.conf$
  exclude: (\.d/|sysctl|syslog|logrotate|modules|override|Vrrp1)[^/]*$
- id: vrrpd-format-config
  name: indent configurations of vrrpd and keepalived
  entry: vrrpd --format-config --write
  language: system
  files: (keepalived|vrrpd).*\.conf$
  exclude: ((service|system|modprobe|tmpfiles|sysusers)\.d/|(sysctl|syslog|logrotate|modules|modules-load)(\.d/)?|override|Vrrp1)[^/]*$

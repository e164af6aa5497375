# Creates the package's user as its postinst does, on a system without systemd.

check "the user is created" "$(/usr/lib/vrrpd/create-user 2>&1; id vrrpd)" '^uid=[1-9][0-9]{2}\(vrrpd\) gid=[0-9]+\(vrrpd\)'
check "a second run changes nothing" "$(/usr/lib/vrrpd/create-user 2>&1)$(grep -c vrrpd /etc/passwd)" '^1$'

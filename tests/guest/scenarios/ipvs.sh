# Runs tests/system/guest/ipvs, which tests how vrrpd changes and reads the IPVS table. `daemon` is that test program
# here.

. /real_servers.sh
real_servers
check "the IPVS module is not loaded yet" "$(lsmod | grep -c ^ip_vs)" "^0$"
module=$(find /lib/modules -name 'ip_vs.ko*')
mv $module /tmp
check "a missing module is reported" "$(run_test 2>&1)" "^IPVS: Can't initialize ipvs: /sbin/modprobe ip_vs: .*ip_vs"
mv /tmp/ip_vs.ko* $module
run_test || touch /failed

#!/bin/sh
# A resource agent for the network tests. It logs each call, and whether the node held the VIP at that moment.
# The flag files SERVICE.fail-ACTION and SERVICE.hang-ACTION make an action fail or hang.
# SERVICE.pause-ACTION delays an action until the file is removed.
case $1 in
meta-data)
    cat <<END
<?xml version="1.0"?>
<resource-agent name="lab">
<parameters>
<parameter name="directory" required="1"><content type="string"/></parameter>
</parameters>
<actions>
<action name="start" timeout="5s"/>
<action name="stop" timeout="5s"/>
<action name="monitor" timeout="5s" interval="1s"/>
</actions>
</resource-agent>
END
    exit 0
    ;;
esac
own=$OCF_RESKEY_directory/$OCF_RESOURCE_INSTANCE
has=without
ip address show dev eth0 | grep -q 10.0.0.100/24 && has=with
# Decided before the call is logged, because a test may remove the file as soon as it sees the log line.
hangs=false
[ -e "$own.hang-$1" ] && hangs=true
[ "$1" = monitor ] || echo "$1 $OCF_RESOURCE_INSTANCE $has" >>"$OCF_RESKEY_directory/log"
if $hangs; then
    trap '' TERM
    while :; do sleep 0.1; done
fi
while [ -e "$own.pause-$1" ]; do sleep 0.1; done
if [ -e "$own.fail-$1" ]; then
    echo "cannot $1" >&2
    exit 1
fi
case $1 in
start) echo "${VRRPD_TOKEN:-}" >"$own.runs" ;;
stop) rm -f "$own.runs" ;;
monitor) [ -e "$own.runs" ] || exit 7 ;;
*) exit 3 ;;
esac

#!/bin/sh
# A fence agent for the network tests. It kills the processes of a network namespace, and records the power state in a
# file through fence_dummy. A file named `broken` in the same directory makes it fail.
# A file named `hold` there blocks the action `off`.
read_option() { printf '%s\n' "$options" | sed -n "s/^$1=//p"; }
options=$(cat)
action=$(read_option action)
if [ "$action" = metadata ]; then
    printf 'action=metadata\n' | /usr/sbin/fence_dummy | sed 's|</parameters>|<parameter name="netns" required="1"/>&|'
    exit 0
fi
file=$(read_option status_file)
echo "$action" >>"$file.log"
if [ -e "${file%/*}/broken" ]; then
    echo "the switch does not answer" >&2
    exit 1
fi
if [ "$action" = off ]; then
    while [ -e "${file%/*}/hold" ]; do sleep 0.1; done
    for process in $(ip netns pids "$(read_option netns)"); do
        # The `ip monitor` process belongs to the test harness.
        [ "$(cat "/proc/$process/comm")" = ip ] || kill -9 "$process"
    done
fi
printf '%s\n' "$options" | grep -v '^netns=' | /usr/sbin/fence_dummy

#!/bin/sh
# Executes the user-mode Linux kernel, adapted to the host's CPU. It may write to DIRECTORY.
#
#   tests/guest/uml_kernel.sh DIRECTORY [KERNEL_ARGUMENT...]
set -eu

if grep -qw amx_tile /proc/cpuinfo; then
    cc -O -shared -fPIC -o "$1/xstate.so" "$(dirname "$0")/uml_xstate.c"
    export LD_PRELOAD="$1/xstate.so"
fi
directory=$1
shift
# Each system call in the guest switches between two processes of the host. If they run on different CPUs of a virtual
# machine, each switch must wake an idle CPU, which can make the guest ten times slower.
cpu=$(cut -d ' ' -f 39 /proc/self/stat)  # The CPU that the scheduler has just chosen.
exec taskset --cpu-list "$cpu" linux.uml uml_dir="$directory" "$@"

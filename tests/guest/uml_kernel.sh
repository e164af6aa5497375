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
exec linux.uml uml_dir="$directory" "$@"

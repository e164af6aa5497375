#!/bin/sh
# The notify script of notify-scripts.conf. It appends this node's role and state to files that other programs can read.
# Add your own actions to the branches below. They must be safe to run twice for the same state.
# See docs/reference/notify.md.
directory=/run/keepalived-notify
mkdir -p "$directory"

case $1 in
    promote | demote)
        echo "$1" >> "$directory/role" ;;
    state) # INSTANCE name STATE priority
        echo "$4" >> "$directory/$3" ;;
esac

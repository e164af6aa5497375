#!/bin/sh
# Called by notify-scripts.conf: keeps the role and the state of this node in files that other programs can read.
# Add your own actions where the file is written. They may be slow: the scripts of the next state wait for them for up to
# 10 seconds.
directory=/run/keepalived-notify
mkdir -p "$directory"

case $1 in
    promote | demote)
        echo "$1" >> "$directory/role" ;;
    state) # INSTANCE name STATE priority
        echo "$4" >> "$directory/$3" ;;
esac

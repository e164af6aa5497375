# The checker dump (SIGUSR1): which real servers are in the table, and the results of their health checks.

. /real_servers.sh
real_servers
serve rs1 80
cat > /work/check_dump.conf << 'END'
virtual_server 10.0.0.100 80 {
    delay_loop 1
    warmup 0
    lb_algo rr
    lb_kind NAT
    protocol TCP
    real_server 10.1.1.2 80 {
        TCP_CHECK {
        }
    }
    real_server 10.1.2.2 80 {
        TCP_CHECK {
        }
    }
}
END
export TMPDIR=/tmp/$name.dumps
mkdir $TMPDIR
daemon -n -l -D -f /work/check_dump.conf -p /tmp/$name.p -r /tmp/$name.r -c /tmp/$name.c > /tmp/$name.log 2>&1 &

# Prints the address and state of each real server in the dump, on one line.
dumped() {
    [ ! -s /tmp/$name.p ] || kill -USR1 $(cat /tmp/$name.p)
    sleep 0.5
    sed -n 's/.*RIP = \([^,]*\),.*/\1/p; s/^   \(alive = .\)$/\1/p; s/^   \(RS set = .\)$/\1/p' \
        $TMPDIR/keepalived_check.data | tr '\n' ' '
}

eventually "the dump shows which real server gets traffic" dumped "^10.1.1.2 alive = 1 RS set = 1 10.1.2.2 alive = 0 RS set = 0 $"
check "the dump shows the result of the check" "$(grep -A 2 '10.1.2.2.:tcp:80$' $TMPDIR/keepalived_check.data | tail -n 1)" "^   Up = no$"
kill $(cat /tmp/$name.p)
eventually "it stops" "is_gone $name" gone

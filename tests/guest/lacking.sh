# Health checks that need a missing library: one log line names the package, and the real servers keep their state. The
# guest has neither OpenSSL nor PCRE2. Needs `--with libpcre2-8.so.0=FILE`, which is installed during the test.

. /real_servers.sh
real_servers
serve rs1 80
serve rs2 80
cat > /work/$name.conf << 'END'
virtual_server 10.0.0.100 80 {
    delay_loop 1
    warmup 0
    lb_algo rr
    lb_kind NAT
    protocol TCP
    real_server 10.1.1.2 80 {
        HTTP_GET {
            url {
                path /
                regex "rs2"
            }
        }
    }
    real_server 10.1.2.2 80 {
        HTTP_GET {
            alpha
            url {
                path /
                regex "rs2"
            }
        }
    }
    real_server 10.1.2.2 443 {
        SSL_GET {
            url {
                path /
            }
        }
    }
}
END
log() { cat /tmp/$name.log; }
servers() { ipvsadm -Sn | grep -e -r | sed 's/.* -r \([^ ]*\) .*/\1/' | sort | tr '\n' ' '; }

daemon -n -l -D -f /work/$name.conf -p /tmp/$name.p -r /tmp/$name.r -c /tmp/$name.c > /tmp/$name.log 2>&1 &
rest="these health checks cannot run until it is installed"
eventually "what regex needs is named" log "regex: cannot load libpcre2-8.so.0 .Debian: libpcre2-8-0.; $rest"
eventually "what SSL_GET needs is named" log "SSL_GET: cannot load libssl.so.3 .Debian: libssl3 or libssl3t64.; $rest"
check "servers keep their traffic, and those with alpha get none" "$(servers)" "^10.1.1.2:80 10.1.2.2:443 $"
# Install atomically like a package manager, because loading a partial library would crash the daemon.
cp /usr/bin/libpcre2-8.so.0 /lib/pcre.new && mv /lib/pcre.new /lib/libpcre2-8.so.0
eventually "with the library, the checks take effect" servers "^10.1.2.2:443 10.1.2.2:80 $"
check "each was named once" "$(grep -c "$rest" /tmp/$name.log)" "^2$"
kill $(cat /tmp/$name.p)
eventually "it stops" "is_gone $name" gone

# If the kernel lacks a virtual server's scheduler, the instance with its VIP must not attract the traffic.
rm -f $(find /lib/modules -name 'ip_vs_fo.ko*')
instance() { printf 'vrrp_instance %s {\nvirtual_router_id %s\npriority 255\ninterface rs1\nvirtual_ipaddress {\n%s\n}\n}\n' $1 $2 $3; }
virtual() {
    printf 'virtual_server %s 80 {\nlb_algo %s\nlb_kind NAT\nprotocol TCP\nreal_server 10.1.1.2 80 {\n}\n}\n' $1 $2
}
write() {
    (instance A 51 10.0.0.101 && instance B 52 10.0.0.102 && virtual 10.0.0.101 $1 && virtual 10.0.0.102 rr) > /work/$name.conf
}
addresses() { ip -br address show rs1; }
write fo
daemon -n -l -D -f /work/$name.conf -p /tmp/$name.p -r /tmp/$name.r -c /tmp/$name.c > /tmp/$name.log 2>&1 &
eventually "an instance whose virtual server is rejected logs the reason" log \
    "[(]A[)] Entering FAULT .* Scheduler or persistence engine not found.2. .10.0.0.101:tcp:80."
eventually "the other instance holds its VIP" addresses "10.0.0.102/32"
check "the first instance does not hold its VIP" "$(addresses | grep -c 10.0.0.101)" "^0$"
check "the first instance was never MASTER" "$(log | grep -c '(A) Entering MASTER')" "^0$"
write rr
kill -HUP $(cat /tmp/$name.p)
eventually "it takes its VIP once the kernel accepts the virtual server" addresses "10.0.0.101/32"
kill $(cat /tmp/$name.p)
eventually "it stops" "is_gone $name" gone

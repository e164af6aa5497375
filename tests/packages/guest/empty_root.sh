# Runs the static binary in a root that has only it, its configuration, /proc, /run and /dev/null: no libraries, users,
# OpenSSL configuration or shell. An SSL_GET check with a regex follows the content of a page.

ip link set lo up
mkdir -p /empty/proc /empty/run /empty/dev /tmp/pages
mount -t proc proc /empty/proc
mknod -m 666 /empty/dev/null c 1 3
cp /usr/sbin/vrrpd /empty/
# With `alpha`, the real server enters the table only after it has passed its check.
cat > /empty/vrrpd.conf << 'END'
virtual_server 10.0.0.100 443 {
    lb_algo rr
    lb_kind NAT
    protocol TCP
    alpha
    delay_loop 2
    real_server 127.0.0.1 443 {
        SSL_GET {
            connect_timeout 20
            url {
                path /health
                regex "state: (?=ready)"
            }
        }
    }
}
END
real_servers_in_table() { grep -c 7F000001:01BB /proc/net/ip_vs; }

echo "state: ready" > /tmp/pages/health
(cd /tmp/pages && exec openssl s_server -accept 127.0.0.1:443 -WWW -cert /certificate.pem -key /key.pem) > /dev/null 2>&1 &
chroot /empty /vrrpd -n -l -D -f /vrrpd.conf > /tmp/empty_root.log 2>&1 &
daemon=$!
eventually "the real server passes SSL_GET and the regex" real_servers_in_table "^1$"
eventually "the daemon has no problem" "chroot /empty /vrrpd status --check" "^OK"
echo "state: failing" > /tmp/pages/health
eventually "it fails when the regex no longer matches" real_servers_in_table "^0$"
kill $daemon
wait $daemon
check "the daemon stops cleanly" $? "^0$"

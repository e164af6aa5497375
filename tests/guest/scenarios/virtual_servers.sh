# Runs tests/system/guest/virtual_servers, which compares keepalived and vrrpd on the same virtual servers. `daemon` is
# that test program here.

cat > /bin/hook << 'HOOK'
#!/bin/sh
to=$1
shift
echo "$@" > $to
HOOK
cat > /bin/status << 'STATUS'
#!/bin/sh
exit $(cat $1)
STATUS
chmod +x /bin/hook /bin/status
printf '[req]\ndistinguished_name=d\n[d]\n' > /work/tls.conf
openssl req -config /work/tls.conf -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 3650 \
    -subj /CN=here -keyout /work/tls.key -out /work/tls.crt 2> /dev/null
cat /work/tls.key /work/tls.crt > /work/tls.pem
run_test || touch /failed

# Runs a benchmark that compares vrrpd with keepalived. `daemon` is the benchmark program here; see
# tests/bench/performance/guest.rs.

# The benchmark calls ldd to give each daemon private copies of its libraries.
printf '#!/bin/sh\nLD_TRACE_LOADED_OBJECTS=1 exec "$1"\n' > /bin/ldd
chmod +x /bin/ldd
IN_GUEST=1 VRRPD=vrrpd daemon --bench $(cat /words) || touch /failed

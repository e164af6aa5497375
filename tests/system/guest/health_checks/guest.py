"""Runs one daemon against scripted real servers and prints the verdict of each health check. See main.rs.

Usage: guest.py DAEMON CONFIGURATION CASES SECONDS

CASES has one line per case, with tabs between: number, transport, `wait` or `skip`, script. Case N is virtual server
10.0.0.1:N with two real servers that have the same check, one of them with `alpha`. The check has passed when both are in
the IPVS table and has failed when neither is.

The steps of a TCP script are `tls [1.2]`, `sni NAME` (close unless the client sent that name), `read`, `send TEXT`,
`raw TEXT` (bypass TLS), `drip TEXT` (send forever), `pause SECONDS`, `hold` (wait until the client closes), `notify` (TLS
close_notify) and `reset`. A UDP or ICMP script has `send`, `pause` and `expect TEXT` (stop unless the request starts so).
"""
import os, re, resource, selectors, socket, ssl, struct, subprocess, sys, time
from concurrent.futures import ThreadPoolExecutor

DAEMON, CONFIGURATION, CASES, SECONDS = sys.argv[1:]
# Threads are reused, because creating one is slow under user-mode Linux.
spawn = ThreadPoolExecutor(max_workers=500).submit

NETWORK = """
sysctl -qw net.ipv4.icmp_echo_ignore_all=1
ip route add blackhole 203.0.113.1
ip route add prohibit 203.0.113.2
ip route add unreachable 203.0.113.3
ip route add blackhole 2001:db8::1
ip route add prohibit 2001:db8::2
ip route add unreachable 2001:db8::3
ip link add inactive type dummy
ip link add silent type dummy
ip address add 198.18.0.1/24 dev silent
ip link set silent up
ip link add deleted type dummy
ip address add 198.51.100.1/24 dev deleted
ip link set deleted up
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=test -keyout key -out cert 2> /dev/null
"""


def steps(script):
    return [step.partition(' ')[::2] for step in script.split(' | ') if step]


def expand(text, request=b''):
    """Decodes backslash escapes. {N} is N filler bytes, and {A:B} is a slice of the request."""
    def replace(match):
        first, colon, last = match[1].partition(b':')
        return request[int(first):int(last) if last else None] if colon else b'x' * int(first)
    return re.sub(rb'\{(\d+:?\d*)\}', replace, text.encode().decode('unicode_escape').encode('latin-1'))


def serve_stream(client, script):
    client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    try:
        for action, argument in steps(script):
            if action == 'tls':
                client = (TLS_1_2 if argument == '1.2' else TLS).wrap_socket(client, server_side=True)
            elif action == 'sni':
                if (client.requested_name or 'none') != argument:
                    return
            elif action == 'read':
                client.recv(4096)
            elif action == 'send':
                client.sendall(expand(argument))
            elif action == 'raw':
                os.write(client.fileno(), expand(argument))
            elif action == 'drip':
                while True:
                    client.sendall(expand(argument))
                    time.sleep(0.3)
            elif action == 'pause':
                time.sleep(float(argument))
            elif action == 'hold':
                while client.recv(4096):
                    pass
            elif action == 'notify':
                client.unwrap()
            elif action == 'reset':
                client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack('ii', 1, 0))
            else:
                raise ValueError(action)
    except OSError:
        pass  # The client may close the connection at any step.
    finally:
        client.close()


def serve_datagram(send, request, script):
    for action, argument in steps(script):
        if action == 'pause':
            time.sleep(float(argument))
        elif action == 'expect':
            if not request.startswith(expand(argument, request)):
                return
        else:
            send(expand(argument, request))


def on_connection(listener, script):
    spawn(serve_stream, listener.accept()[0], script)


def on_datagram(server, script):
    request, client = server.recvfrom(65535)
    spawn(serve_datagram, lambda reply: server.sendto(reply, client), request, script)


def on_icmp(server, script):
    request, client = server.recvfrom(65535)

    def send(rest):
        padded = rest + b'\0' * (len(rest) % 2)
        checksum = -sum(struct.unpack(f'!{len(padded) // 2}H', padded)) % 0xffff
        server.sendto(struct.pack('!HH', 0, checksum) + rest, client)
    if request[20] == 8:
        spawn(serve_datagram, send, request[24:], script)


def listen(selector, number, transport, script):
    if transport == 'tcp':
        selector.register(socket.create_server(('127.0.0.1', number)), selectors.EVENT_READ, (on_connection, script))
    elif transport == 'udp':
        server = socket.socket(type=socket.SOCK_DGRAM)
        server.bind(('127.0.0.1', number))
        selector.register(server, selectors.EVENT_READ, (on_datagram, script))
    elif transport == 'icmp':
        server = socket.socket(type=socket.SOCK_RAW, proto=socket.IPPROTO_ICMP)
        server.bind((f'127.1.{number >> 8}.{number & 255}', 0))
        selector.register(server, selectors.EVENT_READ, (on_icmp, script))
    elif transport == 'file':
        with open(str(number), 'wb') as file:
            file.write(expand(script))
        os.chmod(str(number), 0o755)


def dispatch(selector):
    while True:
        for key, _ in selector.select():
            handler, script = key.data
            handler(key.fileobj, script)


def tls_context(maximum_version):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain('cert', 'key')
    context.maximum_version = maximum_version
    context.sni_callback = lambda client, name, _: setattr(client, 'requested_name', name)
    return context


def weights():
    """The weights of the real servers in the IPVS table, by case number."""
    table = {}
    with open('/proc/net/ip_vs') as lines:
        for words in map(str.split, list(lines)[3:]):
            if words[0] == '->':
                servers.append(words[3])
            else:
                servers = table[int(words[1].split(':')[1], 16)] = []
    return table


def wait_for(condition):
    while not condition(table := weights()) and time.monotonic() < deadline and daemon.poll() is None:
        time.sleep(1)
    return table


os.chdir('/run')
resource.setrlimit(resource.RLIMIT_NOFILE, (16384, 16384))
subprocess.run(['sh', '-ec', NETWORK], check=True)
TLS, TLS_1_2 = tls_context(ssl.TLSVersion.TLSv1_3), tls_context(ssl.TLSVersion.TLSv1_2)
selector, awaited = selectors.DefaultSelector(), []
for line in open(CASES):
    number, transport, wait, script = line.rstrip('\n').split('\t')
    listen(selector, int(number), transport, script)
    if wait == 'wait':
        awaited.append(int(number))
spawn(dispatch, selector)

daemon = subprocess.Popen([DAEMON, '-nlG', '-f', CONFIGURATION], stdout=open('log', 'w'), stderr=subprocess.STDOUT)
deadline = time.monotonic() + int(SECONDS)
wait_for(lambda table: all(number in table for number in awaited))
subprocess.run(['ip', 'link', 'delete', 'deleted'], check=True)
# The table is also empty while it is being filled, so at least one check must have passed.
table = wait_for(lambda table: len(table.get(awaited[0], [])) == 2 and all(len(table[number]) != 1 for number in awaited))
for number, servers in table.items():
    print(f'verdict {number}:', *servers)
print(open('log', errors='replace').read(), flush=True)
# Powering off the guest stops the daemon and the server threads.
os._exit(0 if daemon.poll() is None else 1)

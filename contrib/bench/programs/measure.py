"""The measurement of contrib/bench/programs.sh, which prepares the namespaces and the directory in the argument."""
import collections, json, os, re, signal, socket, subprocess, sys, threading, time, urllib.request

TMP, HERE = sys.argv[1], os.path.dirname(os.path.abspath(__file__))
ADDRESSES = [f"10.0.1.{i}" for i in (20, 37, 58, 74, 99, 130, 161, 187, 203, 240)]
WARM_UP, SPREAD, AFTER = 5, 20, 45  # seconds
requests = collections.defaultdict(list)  # (time, instance), by service
children = []


def put(path, body):
    urllib.request.urlopen(urllib.request.Request("http://127.0.0.1:8500/v1/" + path, json.dumps(body).encode(), method="PUT")).close()


def register(service, address, dns, status):
    put("catalog/register", {"Node": f"{service}-{ADDRESSES.index(address)}", "Address": address, "Service": {"Service": service, "Port": 8080, "DNS": dns},
                             "Check": {"CheckID": "up", "Name": "up", "ServiceID": service, "Status": status}})


def serve(listener):
    """Stands in for all instances. One that has left DNS still answers, so that the time shows the program's choice alone."""
    while True:
        with listener.accept()[0] as conn:
            try:
                if host := re.search(rb"(?i)host: (\w+)", conn.recv(4096)):
                    requests[host[1].decode()].append((time.monotonic(), conn.getsockname()[0]))
                    conn.sendall(b"HTTP/1.0 204 No Content\r\n\r\n")
            except ConnectionError:
                pass  # the clients do not wait for the reply


def start(*argv):
    children.append(subprocess.Popen(argv, stdout=open(f"{TMP}/programs.log", "a"), stderr=subprocess.STDOUT))


def program(*argv):
    return lambda name, port: start(*argv, name)


def through_resolved(name, port):
    start("unshare", "--mount", "sh", "-c", 'mount --bind "$1" /etc/resolv.conf && exec "$2" "$3"', "sh", f"{TMP}/resolv-stub.conf", f"{TMP}/glibc", name)


def proxy(argv, config):
    def run(name, port):
        file = f"{TMP}/{name}.conf"
        with open(file, "w") as f:
            f.write(config.replace("NAME", name).replace("PORT", str(port)).replace("FILE", file))
        start(*argv, file)
        threading.Thread(target=load, args=(name, port), daemon=True).start()
    return run


def load(name, port):
    while True:
        time.sleep(.05)
        try:
            with socket.create_connection(("127.0.0.1", port)) as conn:
                conn.sendall(f"GET / HTTP/1.0\r\nHost: {name}\r\n\r\n".encode())
                conn.recv(4096)
        except ConnectionError:
            pass  # the proxy is starting; a row without requests fails below


def nginx(location):
    return proxy(["nginx", "-e", "stderr", "-c"], "daemon off; master_process off; pid FILE.pid; events {} http { access_log off; "
                 "server { listen 127.0.0.1:PORT; location / { proxy_set_header Host NAME; " + location + " } } }")


def haproxy(server):
    return proxy(["haproxy", "-db", "-f"], "global\n maxconn 100\ndefaults\n mode tcp\n timeout connect 1s\n timeout client 5s\n timeout server 5s\n"
                 f"resolvers muster\n nameserver muster 127.0.0.1:53\nlisten web\n bind 127.0.0.1:PORT\n balance roundrobin\n {server}\n")


LIMIT, ONE = "`address_limit` 1", {"AddressLimit": 1}
JAVA = ["java", "-Xshare:auto", "-XX:TieredStopAtLevel=1", "-cp", TMP]
ROWS = [  # program, setting, the service's dns block, how to start it
    ("glibc", "", {}, program(f"{TMP}/glibc")),
    ("glibc", LIMIT, ONE, program(f"{TMP}/glibc")),
    ("glibc through systemd-resolved", "", {}, through_resolved),
    ("glibc through systemd-resolved", LIMIT, ONE, through_resolved),
    ("musl", "", {}, program(f"{TMP}/musl")),
    ("Go", "", {}, program(f"{TMP}/build/programs")),
    ("Java", "", {}, program(*JAVA, "Client")),
    ("Java", LIMIT + ", `-Dsun.net.inetaddr.ttl=0`", ONE, program(*JAVA, "-Dsun.net.inetaddr.ttl=0", "Client")),
    ("Node", "", {}, program("node", f"{HERE}/client.js")),
    ("Node", LIMIT, ONE, program("node", f"{HERE}/client.js")),
    ("nginx", "", {}, nginx("proxy_pass http://NAME:8080;")),
    ("nginx", "`resolver` with `valid=1s`, and a variable in `proxy_pass`", {}, nginx("resolver 127.0.0.1 valid=1s; set $to NAME; proxy_pass http://$to:8080;")),
    ("HAProxy", "", {}, haproxy("server web NAME:8080")),
    ("HAProxy", "`server-template` with `resolvers`", {}, haproxy("server-template web 10 NAME:8080 resolvers muster init-addr none")),
]


def measure():
    threading.Thread(target=serve, args=(socket.create_server(("", 8080), backlog=512),), daemon=True).start()
    for i, (_, _, dns, run) in enumerate(ROWS):
        for address in ADDRESSES:
            register(f"s{i}", address, dns, "passing")
        run(f"s{i}.service.consul", 9000 + i)
    time.sleep(WARM_UP)
    begun = time.monotonic()
    time.sleep(SPREAD)
    results = []
    for i, (title, _, dns, _) in enumerate(ROWS):
        counts = collections.Counter(address for at, address in list(requests[f"s{i}"]) if at > begun)
        if not counts:
            sys.exit(f"{title} made no request")
        register(f"s{i}", counts.most_common(1)[0][0], dns, "critical")
        results.append((counts, time.monotonic()))
    time.sleep(AFTER)
    print("| program | setting | instances used, of 10 | share of the busiest | a dead instance is used for |\n|---|---|---|---|---|")
    for i, ((title, setting, _, _), (counts, died)) in enumerate(zip(ROWS, results)):
        busiest, most = counts.most_common(1)[0]
        used = max(at for at, address in list(requests[f"s{i}"]) if address == busiest) - died
        lasted = f"over {AFTER} s" if used > AFTER - 2 else "under 1 s" if used < 1 else f"{used:.0f} s"
        print(f"| {title} | {setting or 'default'} | {len(counts)} | {100 * most / counts.total():.0f} % | {lasted} |")


signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
try:
    measure()
finally:
    for child in children:
        child.kill()
        child.wait()

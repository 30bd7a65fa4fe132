"""The measurement of contrib/bench/programs.sh, which prepares the namespaces and the directory in the argument."""
import collections, errno, json, os, re, signal, socket, subprocess, sys, threading, time, urllib.request

TMP, HERE = sys.argv[1], os.path.dirname(os.path.abspath(__file__))
ADDRESSES = [f"10.0.1.{i}" for i in (20, 37, 58, 74, 99, 130, 161, 187, 203, 240)]
PREFERRED = ADDRESSES[0]  # by glibc, because it is most like the client's 10.0.1.21
WARM_UP, SPREAD, REFUSAL, AFTER = 15, 50, 30, 45  # seconds
requests = collections.defaultdict(list)  # (time, instance), by service
children = []


def put(path, body):
    urllib.request.urlopen(urllib.request.Request("http://127.0.0.1:8500/v1/" + path, json.dumps(body).encode(), method="PUT")).close()


def register(service, address, status):
    dns = {"AddressLimit": SERVICES[service].limit}
    put("catalog/register", {"Node": f"{service}-{ADDRESSES.index(address)}", "Address": address, "Service": {"Service": service, "Port": 8080, "DNS": dns},
                             "Check": {"CheckID": "up", "Name": "up", "ServiceID": service, "Status": status}})


def listen(address):
    listener = socket.create_server((address, 8080), backlog=512)
    threading.Thread(target=serve, args=(listener,), daemon=True).start()
    return listener


def serve(listener):
    """Stands in for an instance. One that has left DNS still answers, so that the time shows the program's choice alone."""
    while True:
        try:
            conn, _ = listener.accept()
        except OSError as error:
            if error.errno == errno.EINVAL:
                return  # the listener was shut down
            raise

        with conn:
            try:
                if host := re.search(rb"(?i)host: (\w+)", conn.recv(4096)):
                    requests[host[1].decode()].append((time.monotonic(), conn.getsockname()[0]))
                    conn.sendall(b"HTTP/1.0 204 No Content\r\n\r\n")
            except ConnectionError:
                pass  # the clients do not wait for the reply


def failure_log(name):
    """Returns the file that has a line for each failed request to a name."""
    return f"{TMP}/{name}.log"


def start(log, *argv):
    children.append(subprocess.Popen(argv, stdout=open(log, "a"), stderr=subprocess.STDOUT))


def program(*argv):
    return lambda name, port: start(failure_log(name), *argv, name)


def proxy(argv, config):
    def run(name, port):
        file = f"{TMP}/{name}.conf"
        with open(file, "w") as f:
            f.write(config.replace("NAME", name).replace("PORT", str(port)).replace("FILE", file))
        start(f"{TMP}/proxies.log", *argv, file)
        threading.Thread(target=load, args=(name, port), daemon=True).start()
    return run


def load(name, port):
    log = open(failure_log(name), "a", buffering=1)
    while True:
        time.sleep(.05)
        try:
            with socket.create_connection(("127.0.0.1", port)) as conn:
                conn.sendall(f"GET / HTTP/1.0\r\nHost: {name}\r\n\r\n".encode())
                if b" 204 " not in conn.recv(4096):
                    print("the proxy has reached no instance", file=log)
        except ConnectionError as error:
            print(error, file=log)


def nginx(location):
    return proxy(["nginx", "-e", "stderr", "-c"], "daemon off; master_process off; pid FILE.pid; events {} http { access_log off; "
                 "server { listen 127.0.0.1:PORT; location / { proxy_set_header Host NAME; " + location + " } } }")


def haproxy(server):
    return proxy(["haproxy", "-db", "-f"], "global\n maxconn 100\ndefaults\n mode tcp\n timeout connect 1s\n timeout client 5s\n timeout server 5s\n"
                 f"resolvers muster\n nameserver muster 127.0.0.1:53\nlisten web\n bind 127.0.0.1:PORT\n balance roundrobin\n {server}\n")


JAVA = ["java", "-Xshare:auto", "-XX:TieredStopAtLevel=1", "-cp", TMP]
GLIBC = program(f"{TMP}/glibc")
RESOLVED = program("unshare", "--mount", "sh", "-c", 'mount --bind "$1" /etc/resolv.conf && exec "$2" "$3"',
                   "sh", f"{TMP}/resolv-stub.conf", f"{TMP}/glibc")
CURL = program("sh", "-c", 'while sleep 0.05; do curl -sS --noproxy "*" "http://$1:8080/"; done', "sh")
LIMITS = (0, 1, 2, 3)  # values of address_limit; 0 is none

Row = collections.namedtuple("Row", "title run limit instances", defaults=(0, len(ADDRESSES)))
ROWS = [
    *(Row("glibc", GLIBC, limit) for limit in LIMITS),
    *(Row("glibc", GLIBC, limit, instances=3) for limit in LIMITS),
    *(Row("glibc through systemd-resolved", RESOLVED, limit) for limit in LIMITS),
    *(Row("curl", CURL, limit) for limit in LIMITS),
    *(Row("Node", program("node", f"{HERE}/client.js"), limit) for limit in LIMITS),
    *(Row("Java without its cache", program(*JAVA, "-Dsun.net.inetaddr.ttl=0", "Client"), limit) for limit in LIMITS),
    Row("Java", program(*JAVA, "Client")),
    Row("musl", program(f"{TMP}/musl")),
    Row("Go", program(f"{TMP}/build/programs")),
    Row("nginx", nginx("proxy_pass http://NAME:8080;")),
    Row("nginx with `resolver`", nginx("resolver 127.0.0.1 valid=1s; set $to NAME; proxy_pass http://$to:8080;")),
    Row("HAProxy", haproxy("server web NAME:8080")),
    Row("HAProxy with `server-template`",
        haproxy("option redispatch 1\n server-template web 10 NAME:8080 resolvers muster init-addr none")),
]
SERVICES = {f"s{i}": row for i, row in enumerate(ROWS)}


def served_since(service, since):
    return collections.Counter(address for at, address in list(requests[service]) if at > since)


def failures(service):
    with open(failure_log(f"{service}.service.consul")) as log:
        return len(log.readlines())


def measure_spread():
    """Returns each service's requests by instance."""
    begun = time.monotonic()
    time.sleep(SPREAD)

    spread = {service: served_since(service, begun) for service in SERVICES}
    for service, counts in spread.items():
        if not counts:
            sys.exit(f"{SERVICES[service].title} made no request")
    return spread


def measure_refusal(listener):
    """Returns each service's failed and total requests while the preferred instance refuses connections."""
    listener.shutdown(socket.SHUT_RDWR)
    time.sleep(1)  # connections that were open have ended

    begun = time.monotonic()
    before = {service: failures(service) for service in SERVICES}
    time.sleep(REFUSAL)

    results = {}
    for service in SERVICES:
        failed = failures(service) - before[service]
        results[service] = failed, failed + served_since(service, begun).total()

    listen(PREFERRED)
    return results


def measure_removal(spread):
    """Takes each service's busiest instance out of DNS, and returns for how many seconds it still gets requests."""
    removed = {}
    for service, counts in spread.items():
        busiest = max(counts, key=counts.get)
        register(service, busiest, "critical")
        removed[service] = busiest, time.monotonic()
    time.sleep(AFTER)

    return {service: max(at for at, address in list(requests[service]) if address == busiest) - since
            for service, (busiest, since) in removed.items()}


def measure():
    listeners = {address: listen(address) for address in ADDRESSES}
    for port, (service, row) in enumerate(SERVICES.items(), 9000):
        for address in ADDRESSES[:row.instances]:
            register(service, address, "passing")
        row.run(f"{service}.service.consul", port)
    time.sleep(WARM_UP)

    spread = measure_spread()
    refusal = measure_refusal(listeners[PREFERRED])
    removal = measure_removal(spread)

    print("| program | `address_limit` | instances used | share of the busiest | lost while one refuses | a removed one is used for |")
    print("|---|---|---|---|---|---|")
    for service, row in SERVICES.items():
        counts, (failed, total), used = spread[service], refusal[service], removal[service]
        share = 100 * max(counts.values()) / counts.total()
        lasted = f"over {AFTER} s" if used > AFTER - 2 else "under 1 s" if used < 1 else f"{used:.0f} s"
        print(f"| {row.title} | {row.limit or 'none'} | {len(counts)} of {row.instances} | {share:.0f} % | {failed} of {total} | {lasted} |")


signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
try:
    measure()
finally:
    for child in children:
        child.kill()
        child.wait()

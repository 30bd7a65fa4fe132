#!/usr/bin/env bash
# Runs the recipe "Lookups in containers" of integrate/containers.md with a real Docker and a real Podman, on an enrolled host with
# ACLs. Containers must find services and other names, also after reboots. The network must get no DNS, and containers no HTTP.
# Behind a firewall, the recipe must take no name from a container.
# Usage: contrib/test/bridges.sh [MUSTER-BINARY]. Needs root. ENGINES selects docker or podman.
# shellcheck disable=SC2154 # the engine's file sets in_netns, namespace and containerd
. "$(dirname "$0")/lib.sh"
setup "$@"
. "$repo/contrib/test/lib/engines.sh"
if [ -z "${ENGINE:-}" ]; then
  require dnsmasq:dnsmasq-base python3:python3
  on_both_engines "$script"
  await_engines
  echo 'bridges passed'
  exit
fi

# --- A host with its own /etc and engine, and a neighbour that is its server and its network's resolver

# The script has its own mounts. /etc/resolv.conf may be one of them, and the overlay hides it.
mkdir "$tmp/etc" && mount -t tmpfs etc "$tmp/etc" && mkdir "$tmp"/etc/{upper,work}
mount -t overlay etc -o "lowerdir=/etc,upperdir=$tmp/etc/upper,workdir=$tmp/etc/work" /etc
[ ! -d /run/systemd ] || mount -t tmpfs run /run/systemd # nothing may reach this machine's systemd
rm -rf /etc/resolv.conf /etc/muster.d /etc/docker /etc/default/docker /etc/systemd/system/{docker,muster}* /etc/containers/networks
echo 'nameserver 127.0.0.1' >/etc/resolv.conf
unmount_etc() { umount -l /etc "$tmp/etc"; }
at_exit unmount_etc

# shellcheck source=/dev/null
. "$repo/contrib/test/lib/$ENGINE.sh"
export DOCKER_HOST=unix://$tmp/engine.sock # apply lists the networks
install -m 755 "$MUSTER" "$tmp/muster"

host=192.168.77.2 neighbour=192.168.77.1 outside=192.0.2.80
ip netns add "$namespace-lan"
remove_lan() { ip netns del "$namespace-lan"; }
at_exit remove_lan
on_lan=(nsenter "--net=/run/netns/$namespace-lan")
on_host() { "${in_netns[@]}" "$@"; }
muster() { on_host "$tmp/muster" "$@"; }

on_host ip link add eth0 type veth peer name eth0 netns "$namespace-lan"
on_host ip address add "$host/24" dev eth0
on_host ip link set eth0 up
on_host ip route add default via "$neighbour"
"${on_lan[@]}" sh -c "ip link set lo up && ip address add $neighbour/24 dev eth0 && ip link set eth0 up"

dnsmasq=(dnsmasq --keep-in-foreground --conf-file=/dev/null --pid-file --log-facility=- --no-resolv --no-hosts --bind-interfaces)
spawn upstream "${on_lan[@]}" "${dnsmasq[@]}" "--listen-address=$neighbour" --local=/#/ "--host-record=www.example.com,$outside"

step 'a cluster with ACLs'
"${on_lan[@]}" "$tmp/muster" init -config-dir "$tmp/server.d" -data-dir "$tmp/server" -node server -bind "$neighbour" -format json \
  >"$tmp/init.json" 2>>"$tmp/init.log"
spawn server "${on_lan[@]}" "$tmp/muster" agent -config-dir "$tmp/server.d"
await 60 'the server' "${on_lan[@]}" curl -fs 127.0.0.1:8500/v1/health/ready
MUSTER_INVITATION=$(jq -er .ClientInvitation "$tmp/init.json") capture muster enroll -data-dir "$tmp/data" -node web1 -bind "$host"
chown -R 65534:65534 /etc/muster.d "$tmp/data"

# As muster-dns.socket does, this passes port 53 of loopback to a program.
socket_unit='
import os, socket, sys
held = [socket.socket(type=socket.SOCK_DGRAM), socket.create_server(("127.0.0.1", 53))]
held[0].bind(("127.0.0.1", 53))
for number, s in enumerate(held, 3):
    os.set_inheritable(os.dup2(s.fileno(), number), True)
os.environ.update(LISTEN_FDS="2", LISTEN_FDNAMES="dns:dns", LISTEN_PID=str(os.getpid()))
os.execvp(sys.argv[1], sys.argv[1:])'

# boot WAY: starts the agent with the rights that muster.service gives it. WAY is how the host's programs reach it.
boot() {
  local launcher=() settings="\"recursors\": [\"$neighbour\"]"
  running=()
  case $1 in
    dnsmasq)
      settings=''
      spawn dnsmasq "${in_netns[@]}" "${dnsmasq[@]}" --listen-address=127.0.0.1 "--server=$neighbour" '--server=/consul/127.0.0.1#8600'
      running+=($!)
      ;;
    port-53) settings+=', "ports": {"dns": 53}' ;;
    socket-unit) launcher=(python3 -c "$socket_unit") ;;
  esac
  echo "{$settings}" >/etc/muster.d/way.json

  spawn agent "${in_netns[@]}" "${launcher[@]}" setpriv --reuid 65534 --regid 65534 --clear-groups \
    --inh-caps +net_bind_service --ambient-caps +net_bind_service "$tmp/muster" agent -config-dir /etc/muster.d
  running+=($!)
  check_within 60 "$1: the host finds a service" "$neighbour" netns_dig +short @127.0.0.1 consul.service.consul
}

# --- The engine

if [ "$ENGINE" = docker ]; then
  bridge=docker0 gateway=172.17.0.1 on_default=()
  # Only flags, so that Docker reads /etc/docker/daemon.json as on any host.
  start_engine() {
    spawn dockerd nsenter -t "$containerd" -n -m dockerd -H "unix://$tmp/engine.sock" --containerd "$tmp/containerd.sock" \
      --pidfile "$tmp/dockerd.pid" --data-root "$tmp/storage" --exec-root "$tmp/run" --exec-opt native.cgroupdriver=cgroupfs -l warn
    engine_pid=$!
    await 60 'the Docker engine' docker info
  }
  stop_engine() { stop "$engine_pid"; }
else
  bridge=podman0 gateway=10.77.0.1 on_default=(--dns "$gateway")
  cp "$CONTAINERS_CONF" /etc/containers/containers.conf
  start_engine() { :; } # Podman has no daemon. It makes a bridge for the first container on it.
  stop_engine() { podman stop -a -t 0 >/dev/null; }
fi

# lookups RUN-ARGUMENT...: prints what a new container finds for a service and for another name. Nothing is repeated.
# shellcheck disable=SC2016 # the shell in the container expands these
find_names='for name in consul.service.consul www.example.com; do nslookup -type=a $name | sed -n "s/^Address: *\([0-9.]*\)$/\1/p"; done'
lookups() { engine run --rm "$@" "$image" sh -c "$find_names" | paste -sd' '; }
found="$neighbour $outside"

check_containers() {
  check "$1: the default network" "$found" "$(lookups "${on_default[@]}")"
  check "$1: a network of the user's" "$found" "$(lookups --network shop)"
}

# succeeds COMMAND...: prints yes or no. With an exit code from 125 up, the command has not run to its end.
succeeds() {
  local status=0
  capture "$@" || status=$?

  if [ $status = 0 ]; then
    echo yes
  elif [ $status -lt 125 ]; then
    echo no
  else
    echo "exit code $status"
  fi
}
listens_at_bridge() { on_host ss -Hlntu "src $gateway:53" | wc -l; }
waits_for_bridge() { muster doctor -format json | jq --arg at "$gateway:53" 'any(.. | strings; contains("waits for dns-containers " + $at))'; }

boot dnsmasq
start_engine
image=docker.io/library/tools:1
mkdir -p "$tmp/root"/{bin,etc,tmp,proc,sys,dev}
cp "$(command -v busybox)" "$tmp/root/bin/busybox"
for applet in sh sed sleep nslookup nc; do ln -s busybox "$tmp/root/bin/$applet"; done
tar -C "$tmp/root" -c . | capture engine import - "$image"

# firewall DROP|ACCEPT: DROP lets in only loopback, replies and the cluster, as ufw would.
firewall() {
  on_host iptables -F INPUT
  on_host iptables -A INPUT -i lo -j ACCEPT
  on_host iptables -A INPUT -s "$neighbour" -j ACCEPT
  on_host iptables -A INPUT -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT
  on_host iptables -P INPUT "$1"
}
printed() { if grep -qF -- "$1" "$tmp/output"; then echo yes; else cat "$tmp/output"; fi; }

step 'the recipe'
check_output 'before it, nothing listens at the bridge' 0 listens_at_bridge
muster resolver plan -containers
muster resolver apply -containers
stop_engine
start_engine
engine network create shop >/dev/null # after the agent has bound its address
check_containers 'after apply'
changes_of_apply() { muster resolver apply -containers | matches -E '^(wrote|replaced|Left)'; }
check_output 'a second apply changes nothing' '' changes_of_apply

step 'what stays closed'
run idle "${on_default[@]}" "$image" sleep 1000
run db --network shop "$image" sleep 1000
check 'containers still find each other' yes "$(succeeds engine run --rm --network shop "$image" nslookup -type=a db.)"
check 'a container reaches DNS over TCP' "$neighbour" \
  "$(nsenter -n -t "$(engine inspect -f '{{.State.Pid}}' db)" dig +short +tcp "@$gateway" consul.service.consul)"
check 'a container reaches HTTP' no "$(succeeds engine exec idle nc -w 2 "$gateway" 8500 -e /bin/sleep 0)"

"${on_lan[@]}" ip route add "$gateway" via "$host"
spawn control "${in_netns[@]}" "${dnsmasq[@]}" "--listen-address=$gateway" --port=5353 --address=/control/192.0.2.1
control=$!
from_lan() { "${on_lan[@]}" dig +tries=1 +time=1 "@$gateway" "$@"; }
check_within 10 'the neighbour reaches another server at the address of the bridge' 192.0.2.1 from_lan +short -p 5353 control
stop "$control"
for transport in +notcp +tcp; do
  check "the neighbour gets DNS with $transport" no "$(succeeds from_lan "$transport" consul.service.consul)"
done
engine kill idle db >/dev/null

for way in dnsmasq port-53 socket-unit; do
  step "a reboot, with $way"
  # Docker starts this container by itself, as soon as it has made the bridge.
  run early --restart always "${on_default[@]}" "$image" sh -c "sleep 1000 & trap exit TERM; ($find_names) >/tmp/found; wait"
  await 30 'the first start' engine exec early sh -c 'test -s /tmp/found && : >/tmp/found'
  stop_engine
  stop "${running[@]}"
  for link in $(on_host ip -j link show type bridge | jq -r '.[].ifname // empty'); do on_host ip link del "$link"; done

  boot "$way"
  check "$way: doctor names the address of $bridge" true "$(waits_for_bridge)"
  start_engine
  [ "$ENGINE" = docker ] || engine start early >/dev/null
  check_within 10 "$way: the first lookups after the boot" "$found" engine exec early sh -c 'sed -n "N; s/\n/ /p" /tmp/found'
  check "$way: doctor no longer names it" false "$(waits_for_bridge)"
  check_containers "$way"
  check "$way: apply has nothing against it" yes "$(succeeds muster resolver apply -containers)"
  engine rm -f early >/dev/null
done

step 'undo'
muster resolver undo -containers
check_output 'files of the recipe' '' find /etc -regextype egrep -regex '/etc/(muster.d|docker)/.*(resolver|daemon.json).*'
kill -HUP "${running[-1]}"
check_within 10 'sockets at the bridge after a reload' 0 listens_at_bridge

if [ "$ENGINE" = docker ]; then
  step 'a firewall before the recipe'
  stop_engine
  start_engine
  firewall DROP
  check "a network of the user's needs no recipe" "$found" "$(lookups --network shop)"
  check "nor does the host's network" "$found" "$(lookups --network host)"
  check 'apply succeeds' no "$(succeeds muster resolver apply -containers)"
  check 'it names the rule of ufw' yes "$(printed "ufw allow to $gateway port 53")"
  check_output 'it leaves daemon.json alone' '' find /etc -path '/etc/docker/daemon.json*'
  check_output 'it leaves no link behind' '' on_host ip -o link show master docker0

  read -ra rule < <(grep -o 'iptables [^"]*' "$tmp/output")
  on_host "${rule[@]}"
  check 'apply succeeds with only UDP open' no "$(succeeds muster resolver apply -containers)"
  on_host "${rule[@]/udp/tcp}"
  check '--dns works with the printed rules' "$found" "$(lookups --dns "$gateway")"
  check 'so does apply' yes "$(succeeds muster resolver apply -containers)"
  stop_engine
  start_engine
  check_containers 'behind the firewall'

  # This container has the address that the test of a bridge tries first.
  engine network create --subnet 10.66.0.0/24 small >/dev/null
  run top --network small --ip 10.66.0.254 "$image" sleep 1000
  on_host iptables -I INPUT -s 10.66.0.254 -j DROP
  check "check passes, and takes no container's address" yes "$(succeeds muster resolver check)"
  check 'it has asked from the bridges' yes "$(printed 'containers reach the agent')"
  engine rm -f top >/dev/null

  step 'a firewall after the recipe, which admits only the default bridge'
  firewall DROP
  on_host iptables -A INPUT -i docker0 -j ACCEPT
  check 'check passes' no "$(succeeds muster resolver check)"
  check 'it names the other bridges' yes "$(printed 'containers on br-')"
  muster resolver undo -containers
  stop_engine
  start_engine
  check 'undo brings the names back' "$found" "$(lookups --network shop)"
  check 'check passes after it' yes "$(succeeds muster resolver check)"
  firewall ACCEPT
fi

step "a daemon.json of the user's"
echo '{"log-driver": "local"}' >/etc/docker/daemon.json
check 'apply says that something is left' no "$(succeeds muster resolver apply -containers)"
check 'it names the line to add' 1 "$(grep -cF 'add "dns": ["172.17.0.1"] to /etc/docker/daemon.json' "$tmp/output")"
check 'the file' '{"log-driver": "local"}' "$(</etc/docker/daemon.json)"

summarize

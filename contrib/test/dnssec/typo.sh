# shellcheck shell=bash disable=SC2034,SC2154 # part of run.sh
# Resolvers that also validate a signed root. Its denial of a mistyped domain covers consul too, and must not hide muster's names.

root_port=5340

# start_root serves a root zone in which consul has the same neighbours as in the real one. It sets $root_ds and $root_pid.
start_root() {
  local dir=$tmp/root
  mkdir "$dir"
  printf '%s\n' '. 86400 SOA a.root. h.root. 1 1800 900 604800 86400' '. 86400 NS a.root.' "a.root. 86400 A $resolvers" \
    'construction. 86400 TXT a' 'consulting. 86400 TXT a' >"$dir/zone"
  dnssec-keygen -q -K "$dir" -a ECDSAP256SHA256 -f KSK . >/dev/null
  dnssec-signzone -q -S -z -K "$dir" -d "$dir" -o . "$dir/zone" >/dev/null
  root_ds=$(dnssec-dsfromkey -2 "$dir"/K*.key | cut -d' ' -f4-)
  cat >"$dir/named.conf" <<CONF
options { directory "$dir"; listen-on port $root_port { $resolvers; }; listen-on-v6 { none; }; pid-file none; session-keyfile none;
  recursion no; notify no; dnssec-validation no; };
controls { };
zone "." { type primary; file "zone.signed"; };
CONF
  spawn root named -g -n 1 -c "$dir/named.conf"
  root_pid=$!
  await_match 30 'the root zone' NOERROR validate $root_port . SOA
}

apply_below_root() { # PORT
  apply_unbound "$1" "trust-anchor: '. DS $root_ds'
stub-zone:
  name: .
  stub-addr: $resolvers@$root_port"
}
count_config_faults() { # PORT
  "$MUSTER" resolver check -root "$tmp/host-$1" -with unbound -dns-addr "$server:8600" -at "$resolvers:$1" |
    awk '/^FAIL *config .* deny all of consul:/ { faults++ } END { print NR ? faults + 0 : "no check" }'
}

start_unbounds_below_root() { # as muster sets it up, and without the line that matters
  local port
  apply_below_root 5341
  apply_below_root 5342
  sed -i /stub-no-cache/d "$tmp/host-5342/etc/unbound/unbound.conf.d/muster.conf"
  for port in 5341 5342; do
    spawn "unbound-$port" unbound -d -c "$tmp/host-$port/etc/unbound/unbound.conf"
    below_root+=($!)
  done
}

start_kresd_below_root() { # PORT: with the lines of the manual
  mkdir "$tmp/kresd"
  {
    echo "net.listen('$resolvers', $1)"
    printf "modules.unload('%s')\n" ta_update priming detect_time_skew # they would ask the real root
    echo "trust_anchors.remove('.') trust_anchors.add('. DS $root_ds')"
    "$MUSTER" dnssec ds -for knot-resolver
    sed -n "/^policy\.add/{s/127.0.0.1@/$server@/;p}" contrib/docs/reference/integrations.md
    echo "policy.add(policy.all(policy.FORWARD('$resolvers@$root_port')))"
  } >"$tmp/kresd/kresd.conf"
  spawn kresd kresd -n -c "$tmp/kresd/kresd.conf" "$tmp/kresd"
  below_root+=($!)
}

start_named_below_root() { # PORT
  local dir=$tmp/named-$1 ds
  read -ra ds <<<"$root_ds"
  mkdir "$dir"
  grep -E ' (NS|A) ' "$tmp/root/zone" >"$dir/hints"
  cat >"$dir/named.conf" <<CONF
options { directory "$dir"; listen-on port $1 { $resolvers; }; listen-on-v6 { none; }; pid-file none; session-keyfile none;
  dnssec-validation yes; synth-from-dnssec yes; port $root_port; };
controls { };
zone "." { type hint; file "hints"; };
trust-anchors { . static-ds ${ds[*]:0:3} "${ds[3]}"; $("$MUSTER" dnssec ds -for bind) };
$(sed "s/127.0.0.1 port/$server port/" contrib/bind/consul.conf)
CONF
  spawn "named-$1" named -g -n 1 -c "$dir/named.conf"
  below_root+=($!)
}

start_dnsmasq_below_root() { # PORT
  { sed "s/127.0.0.1#/$server#/" contrib/dnsmasq/consul.conf; "$MUSTER" dnssec ds -for dnsmasq; } >"$tmp/dnsmasq.conf"
  spawn dnsmasq dnsmasq -k -u root --pid-file= --log-facility=- -C "$tmp/dnsmasq.conf" --no-resolv --no-hosts --bind-interfaces \
    --listen-address="$resolvers" --port="$1" --server="$resolvers#$root_port" --dnssec --trust-anchor=".,${root_ds// /,}"
  below_root+=($!)
}

test_mistyped_domain() {
  local below_root=() root_ds root_pid one port
  start_root
  start_unbounds_below_root
  start_kresd_below_root 5343
  start_named_below_root 5344
  start_dnsmasq_below_root 5345
  for port in 5341 5342 5343 5344 5345; do
    check_within 30 "the root's denial at port $port" 'NXDOMAIN secure' validate $port web.service.consu A
  done
  for one in unbound:5341 'Knot Resolver:5343' BIND:5344 dnsmasq:5345; do
    check "${one%:*} after a mistyped domain" 'NOERROR secure' "$(validate "${one#*:}" web.service.consul A)"
  done
  stop "$root_pid"
  for one in unbound:5341 'Knot Resolver:5343' BIND:5344; do
    check "${one%:*} still applies the denial to other domains" 'NXDOMAIN secure' "$(validate "${one#*:}" consulate A)"
  done
  check 'unbound without stub-no-cache shows the fault' 'NXDOMAIN secure' "$(validate 5342 web.service.consul A)"
  check 'muster resolver check, without stub-no-cache' 1 "$(count_config_faults 5342)"
  check 'muster resolver check, after apply' 0 "$(count_config_faults 5341)"
  stop "${below_root[@]}"
}

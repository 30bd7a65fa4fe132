package docker

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/catalog"
)

// web is a container with one published port, in Docker's JSON. Its placeholders are labels, environment and ports.
const web = `{"Id": "c1", "Name": "/web.1", "State": {"Running": true, "Pid": 7, "StartedAt": "2026-11-23T10:00:00.5Z"},
	"Config": {"Image": "registry.local:5000/team/web:1.2@sha256:00", "Labels": {%s}, "Env": [%s], "ExposedPorts": {"80/tcp": {}}},
	"HostConfig": {"NetworkMode": "default"},
	"NetworkSettings": {"IPAddress": "172.17.0.2", "Ports": {%s}}}`

const published = `"80/tcp": [{"HostIp": "0.0.0.0", "HostPort": "8080"}, {"HostIp": "::", "HostPort": "8080"}]`

const loopback = `"80/tcp": [{"HostIp": "127.0.0.1", "HostPort": "8080"}]`

func containersOf(t *testing.T, texts ...string) map[string]*Container {
	t.Helper()
	all := map[string]*Container{}
	for _, text := range texts {
		c := new(Container)
		if err := json.Unmarshal([]byte(text), c); err != nil {
			t.Fatal(err, text)
		}
		all[c.ID] = c
	}
	return all
}

// describe renders the non-empty fields of a service in one line.
func describe(s Service) string {
	out := fmt.Sprintf("%s %s %s:%d", s.ID, s.Name, s.Address, s.Port)
	if a, is := s.TaggedAddresses[catalog.TaggedLANIPv6]; is {
		out += " and " + a.Address
	}
	if len(s.Tags) > 0 {
		out += fmt.Sprintf(" %q", s.Tags)
	}
	delete(s.Meta, catalog.MetaSource)
	if len(s.Meta) > 0 {
		out += fmt.Sprintf(" %v", s.Meta)
	}
	for _, c := range s.Checks {
		out += fmt.Sprintf(" {%s", c.Kind())
		for _, word := range []string{c.HTTP, c.Method, c.TCP, c.GRPC, strings.Join(c.Args, " "), string(c.Status)} {
			if word != "" {
				out += " " + word
			}
		}
		if c.IsFast() {
			out += " fast"
		}
		if c.GRPCUseTLS {
			out += " tls"
		}
		if c.TLSSkipVerify {
			out += " unverified"
		}
		for _, d := range []struct {
			name string
			time time.Duration
		}{{"every", c.Interval}, {"for", c.Timeout}, {"ttl", c.TTL}, {"gone after", c.DeregisterCriticalServiceAfter}} {
			if d.time != 0 && d.time != defaultInterval {
				out += fmt.Sprintf(" %s %s", d.name, d.time)
			}
		}
		out += "}"
	}
	return out
}

// manyPorts publishes a range of ports.
func manyPorts(from, to int) string {
	var out []string
	for ; from < to; from++ {
		out = append(out, fmt.Sprintf(`"%d/udp": [{"HostPort": "%d"}]`, from, from))
	}
	return strings.Join(out, ", ")
}

func TestServices(t *testing.T) {
	two := published + `, "443/tcp": [{"HostIp": "", "HostPort": "8443"}]`
	only4, only6 := `"80/tcp": [{"HostIp": "0.0.0.0", "HostPort": "8080"}]`, `"80/tcp": [{"HostIp": "::", "HostPort": "8080"}]`
	dual := Rules{IPv4: "10.0.0.1", IPv6: "fd00::1"}
	withheld := func(names string) string {
		return `container web.1: the variables "` + names + `" may hold secrets and do not become meta: to publish one, make it a label or list it in containers.meta_variables`
	}
	for _, tc := range []struct {
		name               string
		labels, env, ports string
		rules              Rules
		network            string // empty means a network with an address
		services, problems string // lines
	}{
		{name: "nothing said", ports: published, services: "h:web.1:80 web :8080"},
		{name: "not published", ports: `"80/tcp": null`},
		{name: "several ports", ports: two, services: "h:web.1:443 web-443 :8443\nh:web.1:80 web-80 :8080"},
		{name: "several ports, one name", labels: `"SERVICE_NAME": "www"`, ports: two, services: "h:web.1:443 www-443 :8443\nh:web.1:80 www-80 :8080\nh:web.1:80:name www :8080"},
		{name: "a name for a port", labels: `"SERVICE_443_NAME": "tls", "SERVICE_NAME": "www"`, ports: two, services: "h:web.1:443 tls :8443\nh:web.1:80 www-80 :8080\nh:web.1:80:name www :8080"},
		{name: "udp", ports: `"53/udp": [{"HostIp": "", "HostPort": "53"}]`, services: `h:web.1:53:udp web :53 ["udp"]`},
		{name: "both protocols", ports: `"53/udp": [{"HostPort": "53"}], "53/tcp": [{"HostPort": "53"}]`, services: "h:web.1:53 web-53 :53\nh:web.1:53:udp web-53 :53 [\"udp\"]"},
		{name: "loopback with a name", ports: loopback, labels: `"SERVICE_NAME": "web", "SERVICE_CHECK_TCP": "true"`,
			services: "h:web.1:80 web 127.0.0.1:8080 {tcp 127.0.0.1:8080}"},
		{name: "a fast HTTP check", ports: published, labels: `"SERVICE_CHECK_HTTP": "/", "SERVICE_CHECK_INTERVAL": "fast"`,
			services: "h:web.1:80 web :8080 {http http://10.0.0.1:8080/ fast}"},
		{name: "a fast gRPC check", ports: published, labels: `"SERVICE_CHECK_GRPC": "true", "SERVICE_CHECK_INTERVAL": "Fast"`,
			services: "h:web.1:80 web :8080 {grpc 10.0.0.1:8080 fast}"},
		{name: "a TCP check cannot be fast", ports: published, labels: `"SERVICE_CHECK_TCP": "true", "SERVICE_CHECK_INTERVAL": "fast"`,
			services: "h:web.1:80 web :8080 {tcp 10.0.0.1:8080}",
			problems: `container web.1, port 80: SERVICE_CHECK_INTERVAL: only an HTTP or gRPC check can be "fast": write a duration such as "1s"`},
		{name: "labels win", labels: `"SERVICE_NAME": "label", "SERVICE_REGION": "eu"`, env: `"SERVICE_NAME=env", "SERVICE_TAGS=a,b\\,c,,d", "SERVICE_ID=x", "HOME=/"`, ports: published, services: `x label :8080 ["a" "b,c" "d"] map[region:eu]`},
		{name: "a port's variable wins", labels: `"SERVICE_NAME": "all"`, env: `"SERVICE_80_NAME=port"`, ports: published, services: "h:web.1:80 port :8080"},
		{name: "another port's", labels: `"SERVICE_81_NAME": "other", "SERVICE_81_X": "y"`, ports: published, services: "h:web.1:80 web :8080"},
		{name: "ignored", labels: `"SERVICE_IGNORE": "true"`, ports: published},
		{name: "a port ignored", labels: `"SERVICE_443_IGNORE": "1"`, ports: two, services: "h:web.1:80 web-80 :8080"},
		{name: "one ID for two", labels: `"SERVICE_ID": "x"`, ports: two, services: "h:web.1:443 web-443 :8443\nx web-80 :8080",
			problems: `container web.1, port 443: the ID "x" is taken by web.1; it gets "h:web.1:443"`},
		{name: "one ID for two, with checks", labels: `"SERVICE_ID": "x", "SERVICE_CHECK_TCP": "true"`, ports: two, services: "h:web.1:443 web-443 :8443 {tcp 10.0.0.1:8443}\nx web-80 :8080 {tcp 10.0.0.1:8080}",
			problems: `container web.1, port 443: the ID "x" is taken by web.1; it gets "h:web.1:443"`},
		{name: "the ID of another port", labels: `"SERVICE_80_ID": "h:web.1:443"`, ports: two, services: "h:web.1:443 web-443 :8443\nh:web.1:80 web-80 :8080",
			problems: `container web.1, port 80: the ID "h:web.1:443" is taken by web.1; it gets "h:web.1:80"`},
		{name: "no copy of another catalog", labels: `"SERVICE_MUSTER-COPY": "consul"`, ports: published, services: "h:web.1:80 web :8080"},
		{name: "the servers", labels: `"SERVICE_NAME": "Consul"`, ports: published, problems: `container web.1, port 80: it is not registered: "Consul" is the service of the cluster's own servers`},
		{name: "a line break", labels: `"SERVICE_TAGS": "a\nb"`, ports: published, problems: `container web.1, port 80: it is not registered: the tag "a\nb" contains a control character`},
		{name: "a line break in meta", labels: `"SERVICE_X": "a\u001b[2J", "SERVICE_Y": "y"`, ports: published, services: "h:web.1:80 web :8080 map[y:y]",
			problems: `container web.1, port 80: the meta "x" is left out: it contains a control character`},
		{name: "very long meta", labels: `"SERVICE_Y": "y", "SERVICE_X": "` + strings.Repeat("x", 20000) + `"`, ports: published, services: "h:web.1:80 web :8080 map[y:y]",
			problems: `container web.1, port 80: the meta "x" is left out: tags and meta can have 16384 bytes together`},
		{name: "very long tags", labels: `"SERVICE_TAGS": "` + strings.Repeat("x", 20000) + `"`, ports: published, problems: `container web.1, port 80: it is not registered: its tags have 20000 bytes, the limit is 16384`},
		{name: "variables of another program", env: `"SERVICE_PASSWORD_DB=x", "SERVICE_USER=x"`, ports: published, services: "h:web.1:80 web :8080", problems: withheld("SERVICE_PASSWORD_DB SERVICE_USER")},
		{name: "no variable is harmless beside a name", env: `"SERVICE_NAME=a", "SERVICE_HMAC=x", "SERVICE_80_LICENSE=x", "SERVICE_REGION=eu"`, ports: published,
			services: "h:web.1:80 a :8080", problems: withheld("SERVICE_HMAC SERVICE_80_LICENSE SERVICE_REGION")},
		{name: "variables beside a label", labels: `"SERVICE_80_TAGS": "a"`, env: `"SERVICE_REGION=eu"`, ports: published,
			services: `h:web.1:80 web :8080 ["a"]`, problems: withheld("SERVICE_REGION")},
		{name: "a label is no secret", labels: `"SERVICE_KEY": "label"`, env: `"SERVICE_80_KEY=x"`, ports: published, services: "h:web.1:80 web :8080 map[key:label]", problems: withheld("SERVICE_80_KEY")},
		{name: "allowed variables", rules: Rules{MetaVariables: []string{"service_public_*"}}, env: `"SERVICE_PUBLIC_KEY=k", "SERVICE_KEY=x"`, ports: published,
			services: "h:web.1:80 web :8080 map[public_key:k]", problems: withheld("SERVICE_KEY")},
		{name: "both families", rules: dual, ports: published, services: "h:web.1:80 web :8080"},
		{name: "only IPv6", rules: dual, ports: only6, labels: `"SERVICE_CHECK_TCP": "1"`, services: "h:web.1:80 web fd00::1:8080 {tcp [fd00::1]:8080}"},
		{name: "only IPv4", rules: dual, ports: only4, services: "h:web.1:80 web 10.0.0.1:8080"},
		{name: "a port for each family", rules: dual, ports: `"80/tcp": [{"HostIp": "::", "HostPort": "2"}, {"HostIp": "0.0.0.0", "HostPort": "1"}]`, services: "h:web.1:80 web 10.0.0.1:1"},
		{name: "only IPv4, like the node", rules: Rules{IPv4: "10.0.0.1"}, ports: only4, services: "h:web.1:80 web :8080"},
		{name: "only IPv6, like the node", rules: Rules{IPv6: "fd00::1"}, ports: only6, services: "h:web.1:80 web :8080"},
		{name: "only IPv6, unlike the node", rules: Rules{IPv4: "10.0.0.1"}, ports: only6,
			problems: "container web.1, port 80: it is not registered: it is published only for IPv6, and the node has no such address: set advertise_addr_ipv6"},
		{name: "the agent's own", rules: Rules{Own: "c1"}, labels: `"SERVICE_443_NAME": "ui"`, ports: two, services: "h:web.1:443 ui :8443"},
		{name: "off its last bridge", ports: published, network: "bridge"},
		{name: "a range of ports", labels: `"SERVICE_5000_NAME": "sip"`, ports: manyPorts(5000, 5200), services: `h:web.1:5000:udp sip :5000 ["udp"]`,
			problems: "container web.1 has 200 ports: only those that a label names, such as SERVICE_5000_NAME, are services"},
		{name: "no network", rules: Rules{Internal: true}, ports: "", network: "none"},
		{name: "http", labels: `"SERVICE_CHECK_HTTP": "/up", "SERVICE_CHECK_HTTP_METHOD": "HEAD", "SERVICE_CHECK_INTERVAL": "5s", "SERVICE_CHECK_TIMEOUT": "1s"`, ports: published,
			services: "h:web.1:80 web :8080 {http http://10.0.0.1:8080/up HEAD every 5s for 1s}"},
		{name: "https", labels: `"SERVICE_80_CHECK_HTTPS": "up", "SERVICE_CHECK_HTTPS_METHOD": "HEAD", "SERVICE_CHECK_TLS_SKIP_VERIFY": "true", "SERVICE_CHECK_INITIAL_STATUS": "passing"`, ports: published,
			services: "h:web.1:80 web :8080 {http https://10.0.0.1:8080/up HEAD passing unverified}"},
		{name: "grpc", labels: `"SERVICE_CHECK_GRPC": "true", "SERVICE_CHECK_GRPC_USE_TLS": "true", "SERVICE_CHECK_DEREGISTER_AFTER": "5m"`, ports: published,
			services: "h:web.1:80 web :8080 {grpc 10.0.0.1:8080 tls gone after 5m0s}"},
		{name: "ttl", labels: `"SERVICE_CHECK_TTL": "30s"`, ports: published, services: "h:web.1:80 web :8080 {ttl ttl 30s}"},
		{name: "script", labels: `"SERVICE_CHECK_SCRIPT": "curl $SERVICE_IP:$SERVICE_PORT"`, ports: published, services: "h:web.1:80 web :8080 {script /bin/sh -c curl 10.0.0.1:8080}"},
		{name: "command", labels: `"SERVICE_CHECK_CMD": "/check.sh"`, ports: published, services: "h:web.1:80 web :8080",
			problems: "container web.1, port 80: SERVICE_CHECK_CMD is ignored: muster runs nothing in containers; use HEALTHCHECK"},
		{name: "bad time", labels: `"SERVICE_CHECK_TCP": "true", "SERVICE_CHECK_TIMEOUT": "5"`, ports: published, services: "h:web.1:80 web :8080 {tcp 10.0.0.1:8080}",
			problems: `container web.1, port 80: SERVICE_CHECK_TIMEOUT: "5" is not a duration such as "10s"`},
		{name: "internal", rules: Rules{Internal: true}, ports: `"80/tcp": null`, services: "h:web.1:80 web 172.17.0.2:80"},
		{name: "explicit, silent", rules: Rules{Explicit: true}, ports: published},
		{name: "explicit, named", rules: Rules{Explicit: true}, env: `"SERVICE_80_NAME=db"`, ports: published, services: "h:web.1:80 db :8080"},
		{name: "allowed", rules: Rules{Names: []string{"api", "WEB*"}}, ports: published, services: "h:web.1:80 web :8080"},
		{name: "not allowed", rules: Rules{Names: []string{"api"}}, labels: `"SERVICE_NAME": "vault"`, ports: published,
			problems: `container web.1, port 80: it is not registered: "vault" is not in containers.names`},
	} {
		t.Run(tc.name, func(t *testing.T) {
			rules := tc.rules
			rules.Host, rules.Address, rules.Source = "h", "10.0.0.1", "docker"
			text := fmt.Sprintf(web, tc.labels, tc.env, tc.ports)
			if tc.network != "" {
				text = strings.NewReplacer("172.17.0.2", "", `"default"`, `"`+tc.network+`"`).Replace(text)
			}
			services, problems := rules.Services(containersOf(t, text))
			checks := map[string]bool{}
			var got, messages []string
			for _, s := range services {
				if s.Meta[catalog.MetaSource] != "docker" {
					t.Errorf("%s does not name its source: %v", s.ID, s.Meta)
				}
				for _, c := range s.Checks {
					if checks[c.ID] {
						t.Errorf("two services have the check %s", c.ID)
					}
					checks[c.ID] = true
				}
				got = append(got, describe(s))
			}
			for _, p := range problems {
				messages = append(messages, p.Error())
			}
			if g := strings.Join(got, "\n"); g != tc.services {
				t.Errorf("services\n%s\nwant\n%s", g, tc.services)
			}
			if g := strings.Join(messages, "\n"); g != tc.problems {
				t.Errorf("problems\n%s\nwant\n%s", g, tc.problems)
			}
		})
	}
}

// The cases are containers that share a network, use the host's, are stopped, or name their image by ID.
func TestServicesOfUnusualContainers(t *testing.T) {
	all := containersOf(t, fmt.Sprintf(web, "", "", published),
		`{"Id": "c2", "Name": "/side", "State": {"Running": true}, "Config": {"Image": "side", "ExposedPorts": {"90/tcp": {}}}, "HostConfig": {"NetworkMode": "container:c1"}}`,
		`{"Id": "c3", "Name": "/bare", "State": {"Running": true}, "Config": {"Image": "sha256:0011", "ExposedPorts": {"70/tcp": {}}}, "HostConfig": {"NetworkMode": "host"}}`,
		`{"Id": "c4", "Name": "/paused", "State": {"Running": true, "Paused": true}, "Config": {"ExposedPorts": {"70/tcp": {}}}, "HostConfig": {"NetworkMode": "host"}}`,
		`{"Id": "c5", "Name": "/podman", "State": {"Running": true}, "Config": {"Image": "pod"}, "HostConfig": {"NetworkMode": "host"}, "NetworkSettings": {"Ports": {"60/tcp": null}}}`)
	for _, tc := range []struct {
		internal bool
		want     string
	}{
		{false, "h:bare:70 bare :70|h:podman:60 pod :60|h:web.1:80 web :8080"},
		{true, "h:bare:70 bare :70|h:podman:60 pod :60|h:side:90 side 172.17.0.2:90|h:web.1:80 web 172.17.0.2:80"},
	} {
		rules := Rules{Host: "h", Internal: tc.internal}
		services, problems := rules.Services(all)
		var got []string
		for _, s := range services {
			got = append(got, describe(s))
		}
		if g := strings.Join(got, "|"); g != tc.want || problems != nil {
			t.Errorf("internal %t: %s, %v; want %s", tc.internal, g, problems, tc.want)
		}
	}
}

func TestInternalAddresses(t *testing.T) {
	for _, tc := range []struct{ settings, want string }{
		{`"IPAddress": "10.1.0.2", "GlobalIPv6Address": "fd01::2"`, "10.1.0.2:80 and fd01::2"},
		{`"Networks": {"app": {"IPAddress": "10.2.0.2"}, "bridge": {"IPAddress": "10.1.0.2"}}`, "10.1.0.2:80"},
		{`"Networks": {"a": {"GlobalIPv6Address": "fd01::2"}}`, "fd01::2:80"},
		{`"Networks": {"a": {"GlobalIPv6Address": "fd01::2"}, "b": {"IPAddress": "10.2.0.2"}, "c": {"IPAddress": "10.3.0.2"}}`, "10.2.0.2:80"},
	} {
		services, _ := (&Rules{Host: "h", Internal: true}).Services(containersOf(t,
			`{"Id": "a", "Name": "/a", "State": {"Running": true}, "Config": {"ExposedPorts": {"80/tcp": {}}}, "NetworkSettings": {`+tc.settings+`}}`))
		if len(services) != 1 || describe(services[0]) != "h:a:80 a "+tc.want {
			t.Errorf("%s: %+v, want %s", tc.settings, services, tc.want)
		}
	}
}

func TestPods(t *testing.T) {
	const ports = `"NetworkSettings": {"IPAddress": "10.1.0.2", "Ports": {"80/tcp": [{"HostPort": "8080"}]}}`
	const exposes, other = `"ExposedPorts": {"80/tcp": {}}`, `"ExposedPorts": {"90/tcp": {}}`
	for _, tc := range []struct {
		name, pod string   // the pod's labels
		members   []string // the configs of m0, m1, ...
		want      string
	}{
		{"no member", "", nil, ""},
		{"a name and no member", `"SERVICE_NAME": "pod"`, nil, ""},
		{"a name and only a sidecar", `"SERVICE_NAME": "pod"`, []string{`"Labels": {"SERVICE_IGNORE": "1"}`}, ""},
		{"one member", "", []string{other}, "m0"},
		{"nothing to go by", "", []string{"", ""}, "m0"},
		{"one exposes the port", "", []string{other + `, "Labels": {"SERVICE_NAME": "side"}`, exposes}, "m1"},
		{"one has a name", "", []string{exposes, `"Labels": {"SERVICE_NAME": "app"}`}, "app"},
		{"one names the port", `"SERVICE_NAME": "pod"`, []string{exposes, other + `, "Labels": {"SERVICE_80_NAME": "app"}`}, "app"},
		{"the pod has a name", `"SERVICE_NAME": "pod"`, []string{exposes}, "pod"},
		{"a sidecar is ignored", "", []string{`"Labels": {"SERVICE_IGNORE": "1"}`, ""}, "m1"},
		{"the listener is ignored", "", []string{"", exposes + `, "Labels": {"SERVICE_IGNORE": "1"}`}, ""},
	} {
		texts := []string{`{"Id": "i", "Name": "/0123456789ab-infra", "State": {"Running": true}, "Config": {` + exposes + `, "Labels": {` + tc.pod + `}}, ` + ports + `}`}
		for i, config := range tc.members {
			texts = append(texts, fmt.Sprintf(`{"Id": "m%d", "Name": "/m%[1]d", "State": {"Running": true}, "Config": {%s}, "HostConfig": {"NetworkMode": "container:i"}, %s}`, i, config, ports))
		}
		services, problems := (&Rules{Source: podman}).Services(containersOf(t, texts...))
		var names []string
		for _, s := range services {
			names = append(names, s.Name)
		}
		if got := strings.Join(names, " "); got != tc.want || problems != nil {
			t.Errorf("%s: %q, %v; want %q", tc.name, got, problems, tc.want)
		}
	}
}

func TestHealth(t *testing.T) {
	for _, tc := range []struct {
		health, label string
		status        catalog.Status // empty if there is no check
		output        string
	}{
		{"null", "", "", ""},
		{`{"Status": "none"}`, "", "", ""},
		{`{"Status": "starting"}`, "", catalog.Critical, "the health check of the container has not run yet"},
		{`{"Status": "starting"}`, "passing", catalog.Passing, "the health check of the container has not run yet"},
		{`{"Status": "healthy", "Log": [{"Output": "old"}, {"Output": "fine\n"}]}`, "", catalog.Passing, "fine"},
		{`{"Status": "unhealthy", "Log": [{"ExitCode": 1, "Output": "down"}]}`, "passing", catalog.Critical, "down"},
	} {
		all := containersOf(t, fmt.Sprintf(web, fmt.Sprintf(`"SERVICE_CHECK_INITIAL_STATUS": %q`, tc.label), "", published))
		if err := json.Unmarshal([]byte(tc.health), &all["c1"].State.Health); err != nil {
			t.Fatal(err)
		}
		services, _ := (&Rules{Host: "h"}).Services(all)
		got := CheckResult{}
		if h := services[0].Health; h != nil {
			got = *h
		}
		if got.Status != tc.status || got.Output != tc.output || (tc.status != "") != (len(services[0].Checks) == 1) {
			t.Errorf("%s: %+v, checks %v", tc.health, got, services[0].Checks)
		}
	}
}

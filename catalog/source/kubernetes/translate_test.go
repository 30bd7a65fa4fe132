package kubernetes

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"muster/catalog"
	"muster/catalog/source/kubernetes/kubeapi"
)

// parse decodes YAML by the names of a type's JSON.
func parse[T any](t *testing.T, text string) (out T) {
	t.Helper()
	var tree any
	err := yaml.Unmarshal([]byte(text), &tree)
	data, _ := json.Marshal(tree)
	if err := cmp.Or(err, json.Unmarshal(data, &out)); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return out
}

func annotated(namespace, name string, annotations map[string]string) *kubeapi.Service {
	svc := &kubeapi.Service{Metadata: kubeapi.Metadata{Namespace: namespace, Name: name, Annotations: map[string]string{}}}
	for key, value := range annotations {
		svc.Metadata.Annotations[annotationPrefix+key] = value
	}
	return svc
}

func TestNames(t *testing.T) {
	namespaces := map[string][]string{"shop": {"web", "Shop-*"}, "team-*": {"*-{namespace}"}, "team-out": {}, "*ops": {"*"}, "k*": {"*"}, "kube-public": {"info"}}
	for _, c := range []struct {
		settings            Settings
		service, key, value string
		want                string
		complains           bool
	}{
		{service: "shop/web", want: "web"},
		{service: "shop/shop-api", want: "shop-api"},
		{service: "shop/db", complains: true},
		{service: "shop/web", key: "name", value: "db", complains: true},
		{service: "shop/front", key: "name", value: " WEB ", want: "WEB"},
		{service: "shop/front", key: "name", value: "shop-x.db", complains: true},
		{service: "other/web", complains: true},
		{service: "team-a/x-team-a", want: "x-team-a"},
		{service: "team-a/x-team-b", complains: true},
		{service: "team-out/x-team-out", complains: true},
		{service: "ops/db", want: "db"},
		{service: "ops/x", key: "name", value: "Consul", complains: true},
		{service: "kube-system/dns", complains: true},
		{service: "kube-public/info", want: "info"},
		{service: "shop/web", key: "sync", value: "false"},
		{service: "shop/web", key: "sync", value: "maybe", want: "web", complains: true},
		{settings: Settings{Explicit: true}, service: "shop/web"},
		{settings: Settings{Explicit: true}, service: "shop/web", key: "sync", value: "true", want: "web"},
		{settings: Settings{Prefix: "k-", NamespaceSuffix: true}, service: "team-a/web", want: "k-web-team-a"},
		{settings: Settings{Prefix: "k-", NamespaceSuffix: true}, service: "shop/x", key: "name", value: "web", want: "web"},
	} {
		c.settings.Namespaces = namespaces
		namespace, name, _ := strings.Cut(c.service, "/")
		var p problems
		if got := c.settings.nameOf(annotated(namespace, name, map[string]string{c.key: c.value}), &p); got != c.want || (len(p) > 0) != c.complains {
			t.Errorf("%s with %s=%q: got %q %q, want %q", c.service, c.key, c.value, got, p, c.want)
		}
	}
}

func TestAnnotations(t *testing.T) {
	const own = "external-k8s-cluster:prod external-k8s-ns:shop external-source:kubernetes"
	for _, c := range []struct {
		annotations map[string]string
		want        string
	}{
		{nil, `["k8s"] map[` + own + `] 1, 0 problems`},
		{map[string]string{"tags": `a, b\,c,,`, "meta-team": "x", "weight": "30"}, `["k8s" "a" "b,c"] map[` + own + ` team:x] 30, 0 problems`},
		{map[string]string{"meta-external-k8s-cluster": "other", "meta-muster-copy": "consul", "weight": "65536"}, `["k8s"] map[` + own + `] 1, 3 problems`},
		{map[string]string{"tags": "a", "meta-large": strings.Repeat("x", maxAnnotatedBytes)}, `["k8s"] map[` + own + `] 1, 1 problems`},
	} {
		var p problems
		tmpl := (&Settings{Cluster: "prod"}).templateOf(annotated("shop", "web", c.annotations), "web", &p)
		if got := fmt.Sprintf("%q %v %d, %d problems", tmpl.tags, tmpl.meta, tmpl.weights.Passing, len(p)); got != c.want {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}

func describe(i *catalog.Instance, c *catalog.Check) string {
	text := fmt.Sprintf("%s %s %d", c.Status, i.Address, i.Port)
	if v6 := i.TaggedAddresses[catalog.TaggedLANIPv6]; v6.Address != "" {
		text += " " + v6.Address
	}
	for _, p := range i.Ports {
		text += fmt.Sprintf(" %s=%d", p.Name, p.Port)
	}
	if l := i.Locality; l != nil {
		text += " " + l.Region + "/" + l.Zone
	}
	return text + ": " + c.Output
}

func TestInstances(t *testing.T) {
	const (
		podA     = "targetRef: {kind: Pod, name: a}"
		twoPorts = "spec: {ports: [{name: web, port: 80}, {name: admin, port: 81}]}"
		oneSlice = "[{ports: [{name: admin, port: 8081}, {name: web, port: 8080}], endpoints: [{addresses: [10.0.0.1], " + podA + "}]}]"
		onNodes  = "[{endpoints: [{addresses: [10.0.0.1], nodeName: n1}, {addresses: [10.0.0.2], nodeName: n1, conditions: {ready: false}}, " +
			"{addresses: [10.0.0.3], nodeName: n2, conditions: {ready: false}}, {addresses: [10.0.0.4], nodeName: gone, conditions: {ready: false}}]}]"
		balancer    = "{spec: {type: LoadBalancer, ports: [{port: 443, nodePort: 30443}]}, status: {loadBalancer: {ingress: [{ip: 192.0.2.1}, {hostname: lb.example.com}, {}]}}}"
		namedTarget = "spec: {ports: [{name: http, port: 80, targetPort: http}, {name: metrics, port: 9090, targetPort: 9090}]}"
		onlyMetrics = "[{ports: [{name: metrics, port: 9090}], endpoints: [{addresses: [10.0.0.1], " + podA + "}]}]"
		onFamilies  = "[{endpoints: [{addresses: [10.0.0.1], nodeName: dual}, {addresses: [10.0.0.2], nodeName: n2}, {addresses: [10.0.0.3], nodeName: split}]}]"
		nodePort    = "spec: {type: NodePort, ports: [{port: 80, nodePort: 30080}]}"
	)
	machines := map[string]machine{
		"n1":    machineOf(parse[*kubeapi.Node](t, "{metadata: {labels: {topology.kubernetes.io/region: eu}}, status: {addresses: [{type: InternalIP, address: 172.16.0.1}, {type: ExternalIP, address: 203.0.113.1}]}}")),
		"dual":  machineOf(parse[*kubeapi.Node](t, "status: {addresses: [{type: InternalIP, address: 172.16.0.3}, {type: InternalIP, address: 'fd00::3'}]}")),
		"split": machineOf(parse[*kubeapi.Node](t, "status: {addresses: [{type: InternalIP, address: 172.16.0.4}, {type: ExternalIP, address: '2001:db8::4'}]}")),
		"n2":    machineOf(parse[*kubeapi.Node](t, "status: {addresses: [{type: Hostname, address: n2}, {type: InternalIP, address: 172.16.0.2}]}")),
	}
	for _, c := range []struct {
		name            string
		settings        Settings
		service, slices string
		port            string // annotation
		want            []string
		problem         string
	}{
		{name: "conditions", service: "{}", slices: "[{ports: [{port: 80}], endpoints: [{addresses: [10.0.0.1]}, {addresses: [10.0.0.2], conditions: {ready: false}}, {addresses: [10.0.0.3], conditions: {ready: true, terminating: true}}]}]",
			want: []string{"passing 10.0.0.1 80: Address 10.0.0.1 is ready", "critical 10.0.0.2 80: Address 10.0.0.2 is not ready", "critical 10.0.0.3 80: Address 10.0.0.3 is terminating"}},
		{name: "in two slices", service: "{}", slices: "[{endpoints: [{addresses: [10.0.0.1], conditions: {ready: false}, " + podA + "}]}, {endpoints: [{addresses: [10.0.0.2], " + podA + "}]}]",
			want: []string{"passing 10.0.0.2 0: Pod a is ready"}},
		{name: "two families", service: "{}", slices: "[{endpoints: [{addresses: ['fd00::1'], conditions: {ready: false}, " + podA + "}, {addresses: ['fd00::2']}]}, {endpoints: [{addresses: [10.0.0.1], " + podA + "}]}]",
			want: []string{"critical 10.0.0.1 0 fd00::1: Pod a is not ready", "passing fd00::2 0: Address fd00::2 is ready"}},
		{name: "odd endpoints", service: "{}", slices: `[{ports: [{name: all}, {name: high, port: 70000}], endpoints: [{addresses: []}, {addresses: [db.example.com]}, {addresses: [10.0.0.1], zone: "a\nb", targetRef: {kind: Pod, name: x/y}}]}]`,
			want: []string{"passing 10.0.0.1 0: Address 10.0.0.1 is ready"}},
		{name: "zones", service: "{}", slices: "[{endpoints: [{addresses: [10.0.0.1], nodeName: n1, zone: a}, {addresses: [10.0.0.2], nodeName: n2, zone: b}]}]",
			want: []string{"passing 10.0.0.1 0 eu/a: Address 10.0.0.1 is ready", "passing 10.0.0.2 0 prod/b: Address 10.0.0.2 is ready"}},
		{name: "first port", service: twoPorts, slices: oneSlice, want: []string{"passing 10.0.0.1 8080 web=8080 admin=8081: Pod a is ready"}},
		{name: "port by name", service: twoPorts, slices: oneSlice, port: "admin", want: []string{"passing 10.0.0.1 8081 admin=8081 web=8080: Pod a is ready"}},
		{name: "port by number", service: twoPorts, slices: oneSlice, port: "99", want: []string{"passing 10.0.0.1 99 default=99 admin=8081 web=8080: Pod a is ready"}},
		{name: "unknown port", service: twoPorts, slices: oneSlice, port: "typo", problem: "is ignored", want: []string{"passing 10.0.0.1 8080 web=8080 admin=8081: Pod a is ready"}},
		{name: "slice behind its Service", service: "spec: {ports: [{name: new, port: 1}]}", slices: oneSlice, want: []string{"passing 10.0.0.1 8081 admin=8081 web=8080: Pod a is ready"}},
		{name: "pod without the default port", service: namedTarget, slices: onlyMetrics, want: []string{"critical 10.0.0.1 0: Pod a lacks the container port that the Service targets"}},
		{name: "pod without another port", service: namedTarget, slices: onlyMetrics, port: "metrics", want: []string{"passing 10.0.0.1 9090 metrics=9090: Pod a is ready"}},
		{name: "slice behind a renamed port", service: namedTarget, slices: oneSlice, want: []string{"passing 10.0.0.1 8081 admin=8081 web=8080: Pod a is ready"}},
		{name: "number of the Service's port", service: "spec: {ports: [{port: 80, targetPort: 8080}]}", slices: "[{ports: [{port: 8080}], endpoints: [{addresses: [10.0.0.1], " + podA + "}]}]", port: "80",
			want: []string{"passing 10.0.0.1 80 default=80: Pod a is ready"}},
		{name: "number for a node port", service: nodePort, slices: onNodes, port: "80",
			want: []string{"passing 203.0.113.1 80 default=80 eu/: Node n1 is ready", "critical 172.16.0.2 80 default=80: Node n2 has no ready endpoint"}},
		{name: "load balancer without an address", service: "spec: {type: LoadBalancer}", slices: oneSlice, problem: "has no address yet"},
		{name: "load balancer", service: balancer, slices: oneSlice,
			want: []string{"passing 192.0.2.1 443: Address 192.0.2.1 is ready", "passing lb.example.com 443: Address lb.example.com is ready"}},
		{name: "external IP without pods", service: "spec: {externalIPs: [192.0.2.9], ports: [{port: 80}]}", want: []string{"critical 192.0.2.9 80: Address 192.0.2.9 has no ready endpoint"}},
		{name: "always pods", settings: Settings{AlwaysPods: true}, service: balancer, slices: oneSlice, port: "8080", want: []string{"passing 10.0.0.1 8080 web=8080 admin=8081: Pod a is ready"}},
		{name: "node port", service: nodePort, slices: onNodes, want: []string{"passing 203.0.113.1 30080 eu/: Node n1 is ready", "critical 172.16.0.2 30080: Node n2 has no ready endpoint"}},
		{name: "internal IPs", settings: Settings{InternalIPs: true}, service: nodePort, slices: onNodes,
			want: []string{"passing 172.16.0.1 30080 eu/: Node n1 is ready", "critical 172.16.0.2 30080: Node n2 has no ready endpoint"}},
		{name: "node port of IPv4", service: "spec: {type: NodePort, ipFamilies: [IPv4]}", slices: onFamilies,
			want: []string{"passing 172.16.0.3 0: Node dual is ready", "passing 172.16.0.2 0: Node n2 is ready", "passing 172.16.0.4 0: Node split is ready"}},
		{name: "node port of IPv6", service: "spec: {type: NodePort, ipFamilies: [IPv6]}", slices: onFamilies,
			want: []string{"passing fd00::3 0: Node dual is ready", "passing 2001:db8::4 0: Node split is ready"}},
		{name: "node port of both", service: "spec: {type: NodePort, ipFamilies: [IPv6, IPv4]}", slices: onFamilies,
			want: []string{"passing 172.16.0.3 0 fd00::3: Node dual is ready", "passing 172.16.0.2 0: Node n2 is ready", "passing 2001:db8::4 0: Node split is ready"}},
		{name: "external name", service: "spec: {type: ExternalName}", slices: oneSlice, problem: "its type is ExternalName"},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.settings.Cluster, c.settings.Namespaces = "prod", map[string][]string{"shop": {"web"}}
			svc := parse[*kubeapi.Service](t, c.service)
			svc.Metadata = annotated("shop", "web", nil).Metadata
			if c.port != "" {
				svc.Metadata.Annotations[annotationPort] = c.port
			}
			s := c.settings.translate(objects{svc, parse[[]*kubeapi.EndpointSlice](t, c.slices), machines})
			if got := strings.Join(s.problems, "; "); !strings.Contains(got, c.problem) || (got == "") != (c.problem == "") {
				t.Errorf("the problems are %q, want %q", got, c.problem)
			}
			var got []string
			for _, name := range slices.Sorted(maps.Keys(s.targets)) {
				i, check := s.rows("shop/web/"+name, nil, nil)
				got = append(got, describe(i, check))
				d := catalog.ServiceDefinition{Name: i.Name, Address: i.Address, Port: i.Port, Ports: i.Ports, Locality: i.Locality}
				if invalid := d.Validate(); len(invalid) > 0 {
					t.Errorf("%s: %v", name, invalid)
				}
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("got %q\nwant %q", got, c.want)
			}
		})
	}
}

func TestTheLimitOfPortsKeepsTheDefault(t *testing.T) {
	var ports []kubeapi.Port
	for n := 1000; n < 2000; n++ {
		ports = append(ports, kubeapi.Port{Name: fmt.Sprint("p", n), Port: n})
	}
	if got := (defaultPort{name: "p1999"}).among(ports); len(got) != maxPorts || got[0].Port != 1999 {
		t.Errorf("%d ports, the first is %v", len(got), got[0])
	}
}

func TestOnlyWhatMayRecoverHasTheGuard(t *testing.T) {
	settings := Settings{Namespaces: map[string][]string{"shop": {"web"}}}
	machines := map[string]machine{"n1": machineOf(parse[*kubeapi.Node](t, "status: {addresses: [{type: InternalIP, address: 172.16.0.1}]}"))}
	for target, spec := range map[string]string{"10.0.0.1": "{}", "n1": "{type: NodePort}", "192.0.2.9": "{externalIPs: [192.0.2.9]}"} {
		for conditions, want := range map[string]bool{"{}": true, "{ready: false}": true, "{terminating: true, serving: false}": false} {
			s := settings.translate(objects{
				parse[*kubeapi.Service](t, "{metadata: {namespace: shop, name: web}, spec: "+spec+"}"),
				parse[[]*kubeapi.EndpointSlice](t, "[{endpoints: [{addresses: [10.0.0.1], nodeName: n1, conditions: "+conditions+"}]}]"),
				machines,
			})
			if i, _ := s.rows("shop/web/"+target, new(catalog.Guard), nil); (i.Guard != nil) != want {
				t.Errorf("%s with %s has the guard %v", target, conditions, i.Guard)
			}
		}
	}
}

func TestATerminatingPodKeepsOnlyAddressesThatLeadToAllPods(t *testing.T) {
	const (
		serving  = "{ready: false, serving: true, terminating: true}"
		stopped  = "{ready: false, serving: false, terminating: true}"
		unsaid   = "{ready: false, terminating: true}"
		balancer = "spec: {type: LoadBalancer}, status: {loadBalancer: {ingress: [{ip: 192.0.2.1}]}}"
	)
	settings := Settings{Namespaces: map[string][]string{"shop": {"web"}}}
	node := parse[*kubeapi.Node](t, "status: {addresses: [{type: InternalIP, address: 172.16.0.1}]}")

	for _, row := range []struct {
		name, service, conditions, target string
		stays                             bool
	}{
		{"a load balancer stays while the pod serves", balancer, serving, "192.0.2.1", true},
		{"a load balancer leaves when the pod has stopped", balancer, stopped, "192.0.2.1", false},
		{"a missing condition means serving, as for kube-proxy", balancer, unsaid, "192.0.2.1", true},
		{"an external IP stays", "spec: {externalIPs: [192.0.2.9]}", serving, "192.0.2.9", true},
		{"the pod itself leaves", "spec: {}", serving, "10.0.0.1", false},
		{"a node port leaves", "spec: {type: NodePort}", serving, "n1", false},
	} {
		slice := "[{endpoints: [{addresses: [10.0.0.1], nodeName: n1, conditions: " + row.conditions + "}]}]"
		s := settings.translate(objects{
			parse[*kubeapi.Service](t, "{metadata: {namespace: shop, name: web}, "+row.service+"}"),
			parse[[]*kubeapi.EndpointSlice](t, slice),
			map[string]machine{"n1": machineOf(node)},
		})

		instance, check := s.rows("shop/web/"+row.target, new(catalog.Guard), nil)
		if passes := check.Status == catalog.Passing; passes != row.stays {
			t.Errorf("%s: its check is %s", row.name, check.Status)
		}
		if !row.stays && instance.Guard != nil {
			t.Errorf("%s: a guard could keep it in DNS", row.name)
		}
	}
}

package httpapi

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/health"
	"muster/catalog/httpapi/internal/endpoint"
)

// twoWebs registers two instances of web on two nodes, at indexes 1 to 3. One of them is critical.
func twoWebs(f *fixture) {
	f.put("/v1/catalog/register", `{"node": "n1", "Address": "10.0.0.1", "ID": "40e4a748-2192-161a-0510-9bf59fe950b5",
		"TaggedAddresses": {"lan": "10.0.0.1"}, "NodeMeta": {"rack": "a"},
		"Service": {"Service": "web", "Tags": ["v1", "Blue"], "Port": 80, "Meta": {"version": "2"}, "Weights": {"Passing": 5, "Warning": 2}},
		"Check": {"Name": "ping", "ServiceID": "web", "Status": "passing", "Output": "ok", "Type": "http", "Interval": "10s"}}`)
	f.put("/v1/catalog/register", `{"Node": "n2", "Address": "10.0.0.2",
		"Service": {"ID": "web-2", "Service": "web", "Address": "10.0.1.2", "Tags": ["v1"],
			"TaggedAddresses": {"lan_ipv6": {"Address": "2001:db8::2", "Port": 8080}}},
		"Checks": [{"CheckID": "serfHealth", "Name": "alive", "Status": "passing"}, {"CheckID": "c2", "ServiceID": "web-2"}]}`)
	f.put("/v1/catalog/register", `{"Node": "N2", "SkipNodeUpdate": true, "Service": {"Service": "db"}}`)
}

const (
	jsonNode1 = `{"ID":"40e4a748-2192-161a-0510-9bf59fe950b5","Node":"n1","Address":"10.0.0.1","Datacenter":"dc1",
		"TaggedAddresses":{"lan":"10.0.0.1"},"Meta":{"rack":"a"},"CreateIndex":1,"ModifyIndex":1}`
	jsonNode2 = `{"ID":"","Node":"n2","Address":"10.0.0.2","Datacenter":"dc1","TaggedAddresses":null,"Meta":{},"CreateIndex":2,"ModifyIndex":2}`

	jsonWeb1 = `{"ID":"web","Service":"web","Tags":["v1","Blue"],"Address":"","TaggedAddresses":{},"Meta":{"version":"2"},"Port":80,
		"Weights":{"Passing":5,"Warning":2},"EnableTagOverride":false,"Proxy":{"Mode":"","MeshGateway":{},"Expose":{}},"Connect":{},
		"PeerName":"","CreateIndex":1,"ModifyIndex":1}`
	jsonWeb2 = `{"ID":"web-2","Service":"web","Tags":["v1"],"Address":"10.0.1.2",
		"TaggedAddresses":{"lan_ipv6":{"Address":"2001:db8::2","Port":8080}},"Meta":{},"Port":0,
		"Weights":{"Passing":1,"Warning":1},"EnableTagOverride":false,"Proxy":{"Mode":"","MeshGateway":{},"Expose":{}},"Connect":{},
		"PeerName":"","CreateIndex":2,"ModifyIndex":2}`
	jsonDB = `{"ID":"db","Service":"db","Tags":[],"Address":"","TaggedAddresses":{},"Meta":{},"Port":0,
		"Weights":{"Passing":1,"Warning":1},"EnableTagOverride":false,"Proxy":{"Mode":"","MeshGateway":{},"Expose":{}},"Connect":{},
		"PeerName":"","CreateIndex":3,"ModifyIndex":3}`

	jsonPing = `{"Node":"n1","CheckID":"ping","Name":"ping","Status":"passing","Notes":"","Output":"ok","ServiceID":"web",
		"ServiceName":"web","ServiceTags":["v1","Blue"],"Type":"http","Interval":"10s","Timeout":"","ExposedPort":0,"Definition":{},
		"CreateIndex":1,"ModifyIndex":1}`
	jsonSerf = `{"Node":"n2","CheckID":"serfHealth","Name":"alive","Status":"passing","Notes":"","Output":"","ServiceID":"",
		"ServiceName":"","ServiceTags":[],"Type":"","Interval":"","Timeout":"","ExposedPort":0,"Definition":{},
		"CreateIndex":2,"ModifyIndex":2}`
	jsonC2 = `{"Node":"n2","CheckID":"c2","Name":"c2","Status":"critical","Notes":"","Output":"","ServiceID":"web-2",
		"ServiceName":"web","ServiceTags":["v1"],"Type":"","Interval":"","Timeout":"","ExposedPort":0,"Definition":{},
		"CreateIndex":2,"ModifyIndex":2}`

	jsonFlat1 = `{"ID":"40e4a748-2192-161a-0510-9bf59fe950b5","Node":"n1","Address":"10.0.0.1","Datacenter":"dc1",
		"TaggedAddresses":{"lan":"10.0.0.1"},"NodeMeta":{"rack":"a"},"ServiceKind":"","ServiceID":"web","ServiceName":"web",
		"ServiceTags":["v1","Blue"],"ServiceAddress":"","ServiceTaggedAddresses":{},"ServiceWeights":{"Passing":5,"Warning":2},
		"ServiceMeta":{"version":"2"},"ServicePort":80,"ServiceSocketPath":"","ServiceEnableTagOverride":false,
		"ServiceProxy":{"Mode":"","MeshGateway":{},"Expose":{}},"ServiceConnect":{},"CreateIndex":1,"ModifyIndex":1}`
	jsonFlat2 = `{"ID":"","Node":"n2","Address":"10.0.0.2","Datacenter":"dc1",
		"TaggedAddresses":null,"NodeMeta":{},"ServiceKind":"","ServiceID":"web-2","ServiceName":"web",
		"ServiceTags":["v1"],"ServiceAddress":"10.0.1.2","ServiceTaggedAddresses":{"lan_ipv6":{"Address":"2001:db8::2","Port":8080}},
		"ServiceWeights":{"Passing":1,"Warning":1},"ServiceMeta":{},"ServicePort":0,"ServiceSocketPath":"","ServiceEnableTagOverride":false,
		"ServiceProxy":{"Mode":"","MeshGateway":{},"Expose":{}},"ServiceConnect":{},"CreateIndex":2,"ModifyIndex":2}`

	jsonEntry1 = `{"Node":` + jsonNode1 + `,"Service":` + jsonWeb1 + `,"Checks":[` + jsonPing + `]}`
	jsonEntry2 = `{"Node":` + jsonNode2 + `,"Service":` + jsonWeb2 + `,"Checks":[` + jsonSerf + `,` + jsonC2 + `]}`
)

func list(items ...string) string { return "[" + strings.Join(items, ",") + "]" }

func TestReads(t *testing.T) {
	f := newFixture(t, nil)
	twoWebs(f)
	for path, want := range map[string]string{
		"status/leader": `"127.0.0.1:8300"`,
		"status/peers":  `[]`,

		"catalog/datacenters":                        `["dc1"]`,
		"catalog/nodes":                              list(jsonNode1, jsonNode2),
		"catalog/nodes?near=n2":                      list(jsonNode2, jsonNode1),
		"catalog/nodes?near=_agent":                  list(jsonNode1, jsonNode2),
		"catalog/nodes?near=elsewhere":               list(jsonNode1, jsonNode2),
		"catalog/nodes?node-meta=rack:a":             list(jsonNode1),
		"catalog/nodes?node-meta=rack:b":             `[]`,
		"catalog/nodes?node-meta=rack":               `[]`,
		"catalog/nodes?dc=DC1":                       list(jsonNode1, jsonNode2),
		"catalog/services":                           `{"db":[],"web":["Blue","v1"]}`,
		"catalog/services?node-meta=rack:a":          `{"web":["Blue","v1"]}`,
		"catalog/services?filter=ServicePort==0":     `{"db":[],"web":["v1"]}`,
		"catalog/service/web":                        list(jsonFlat1, jsonFlat2),
		"catalog/service/WEB?tag=V1":                 list(jsonFlat1, jsonFlat2),
		"catalog/service/web?tag=v1&tag=blue":        list(jsonFlat1),
		"catalog/service/web?tag=gone":               `[]`,
		"catalog/service/web?near=n2":                list(jsonFlat2, jsonFlat1),
		"catalog/service/web?node-meta=rack:a":       list(jsonFlat1),
		"catalog/service/unknown":                    `[]`,
		"catalog/node/n2":                            `{"Node":` + jsonNode2 + `,"Services":{"db":` + jsonDB + `,"web-2":` + jsonWeb2 + `}}`,
		"catalog/node/unknown":                       `null`,
		"catalog/node-services/n2":                   `{"Node":` + jsonNode2 + `,"Services":` + list(jsonDB, jsonWeb2) + `}`,
		"catalog/node-services/unknown":              `{"Node":null,"Services":[]}`,
		"catalog/node-services/n2?filter=ID==`db`":   `{"Node":` + jsonNode2 + `,"Services":` + list(jsonDB) + `}`,
		"health/node/n2":                             list(jsonC2, jsonSerf),
		"health/node/unknown":                        `[]`,
		"health/checks/web":                          list(jsonPing, jsonC2),
		"health/checks/web?near=n2":                  list(jsonC2, jsonPing),
		"health/checks/db":                           `[]`,
		"health/state/any":                           list(jsonPing, jsonC2, jsonSerf),
		"health/state/critical":                      list(jsonC2),
		"health/state/warning":                       `[]`,
		"health/state/any?node-meta=rack:a":          list(jsonPing),
		"health/service/web":                         list(jsonEntry1, jsonEntry2),
		"health/service/web?passing":                 list(jsonEntry1),
		"health/service/web?passing=1":               list(jsonEntry1),
		"health/service/web?passing=false":           list(jsonEntry1, jsonEntry2),
		"health/service/web?tag=v1&tag=blue":         list(jsonEntry1),
		"health/service/web?near=n2":                 list(jsonEntry2, jsonEntry1),
		"health/service/web?node-meta=rack:a":        list(jsonEntry1),
		"health/service/web?filter=Node.Node==`n2`":  list(jsonEntry2),
		"health/service/unknown":                     `[]`,
		"health/service/web?stale":                   list(jsonEntry1, jsonEntry2),
		"health/service/web?token=secret&consistent": list(jsonEntry1, jsonEntry2),
	} {
		expectJSON(t, path, f.get("/v1/"+path), want)
	}
}

func TestIndexIsPerResource(t *testing.T) {
	f := newFixture(t, nil)
	if got := f.do("GET", "/v1/catalog/nodes", "").index(); got != "1" {
		t.Errorf("index of an empty catalog is %s", got)
	}
	twoWebs(f)
	f.put("/v1/kv/noise", "")
	for path, want := range map[string]string{
		"catalog/nodes":                     "2",
		"catalog/services":                  "3",
		"catalog/services?node-meta=rack:a": "3",
		"catalog/service/db":                "3",
		"catalog/service/web":               "2",
		"catalog/node/n1":                   "1",
		"catalog/node-services/n1":          "1",
		"health/node/n1":                    "1",
		"health/checks/web":                 "2",
		"health/service/web":                "2",
		"health/state/any":                  "2",
	} {
		if got := f.do("GET", "/v1/"+path, "").index(); got != want {
			t.Errorf("%s: index %s, want %s", path, got, want)
		}
	}
}

func TestDeregister(t *testing.T) {
	f := newFixture(t, nil)
	twoWebs(f)
	for _, step := range []struct{ body, path, want string }{
		{`{"Node": "n2", "CheckID": "c2"}`, "/v1/health/node/n2", list(jsonSerf)},
		{`{"Node": "n2", "ServiceID": "web-2"}`, "/v1/catalog/node-services/n2", `{"Node":` + jsonNode2 + `,"Services":` + list(jsonDB) + `}`},
		{`{"Node": "n2", "ServiceID": "never was"}`, "/v1/catalog/service/web", list(jsonFlat1)},
		{`{"Node": "n2"}`, "/v1/catalog/nodes", list(jsonNode1)},
	} {
		f.put("/v1/catalog/deregister", step.body)
		expectJSON(t, step.body, f.get(step.path), step.want)
	}
}

func TestRegisterDefaults(t *testing.T) {
	f := newFixture(t, nil)
	long := strings.Repeat("x", 4095) + "€"
	f.put("/v1/catalog/register", `{"Node": "n", "Address": "host.example", "Datacenter": "dc1",
		"Service": {"Service": "s", "Weights": {}, "Unknown": [1]}, "Check": {"Name": "c", "Output": "`+long+`"}}`)
	snap := f.state.Snapshot()
	if i := snap.Instance("n", "s"); i == nil || i.Weights.Passing != 1 || i.Weights.Warning != 1 {
		t.Errorf("instance is %+v", i)
	}
	if n := snap.Node("n"); n.Datacenter != "dc1" {
		t.Errorf("node is %+v", n)
	}
	if c := snap.Check("n", "c"); c == nil || c.Status != "critical" || c.Output != long[:4095] {
		t.Errorf("check is %+v", c)
	}
}

// dump returns a short summary of all nodes.
func (f *fixture) dump(query string) string {
	f.t.Helper()
	var nodes []api.NodeInfo
	text := f.get("/v1/internal/ui/nodes" + query)
	if err := json.Unmarshal([]byte(text), &nodes); err != nil {
		f.t.Fatalf("%s: %v", text, err)
	}
	var out []string
	for _, n := range nodes {
		words := []string{n.Node, n.Address}
		for _, s := range n.Services {
			words = append(words, s.ID)
		}
		for _, c := range n.Checks {
			words = append(words, c.ServiceID+":"+c.CheckID)
		}
		out = append(out, strings.Join(words, " "))
	}
	return strings.Join(out, "; ")
}

func TestNotReporting(t *testing.T) {
	f := newFixture(t, nil)
	for node, is := range map[string]catalog.Condition{"well": health.Alive, "cut": health.Announcing, "off": health.Dead} {
		check := health.NodeCheck(node, is)
		f.put("/v1/catalog/register", fmt.Sprintf(`{"Node": %q, "Address": "10.0.0.1",
			"Check": {"CheckID": %q, "Status": %q, "Output": %q}}`, node, check.ID, check.Status, check.Output))
	}

	if got := strings.TrimSpace(f.get("/v1/health/not-reporting")); got != `["cut"]` {
		t.Errorf("got %s, want only the node that is cut off", got)
	}
}

func TestInternalUINodes(t *testing.T) {
	f := newFixture(t, nil)
	if got := strings.TrimSpace(f.get("/v1/internal/ui/nodes")); got != "[]" {
		t.Errorf("empty catalog: %s", got)
	}
	twoWebs(f)
	f.put("/v1/catalog/register", `{"Node": "n9", "Address": "10.0.0.9", "NodeMeta": {"rack": "r9"}, "Check": {"CheckID": "alive", "Status": "passing"}}`)
	all := f.dump("")
	for _, want := range []string{"n1 10.0.0.1 web web:ping", "n2 10.0.0.2 db web-2", "n9 10.0.0.9 :alive"} {
		if !strings.Contains(all, want) {
			t.Errorf("%q has no %q", all, want)
		}
	}
	for query, want := range map[string]string{
		"?node-meta=rack:r9": "n9 10.0.0.9 :alive",
		"?stale&filter=" + url.QueryEscape(`any Services as s { s.ID == "web" }`): "n1",
		"?filter=" + url.QueryEscape(`Node == "n9"`):                              "n9 10.0.0.9 :alive",
	} {
		if got := f.dump(query); !strings.HasPrefix(got, want) || strings.Contains(got, ";") {
			t.Errorf("%s: %q, want %q", query, got, want)
		}
	}
	bare := f.get("/v1/internal/ui/nodes?node-meta=rack:r9")
	for _, want := range []string{`"Services":[]`, `"TaggedAddresses":null`, `"Datacenter":"dc1"`} {
		if !strings.Contains(bare, want) {
			t.Errorf("no %s in %s", want, bare)
		}
	}
}

// A change of any node, service or check wakes the read, and nothing else does.
func TestInternalUINodesBlocks(t *testing.T) {
	f := newFixture(t, nil)
	twoWebs(f)
	const register, deregister = "/v1/catalog/register", "/v1/catalog/deregister"
	for _, step := range []struct{ path, body string }{
		{register, `{"Node": "n1", "Address": "10.0.0.7"}`},
		{register, `{"Node": "n1", "SkipNodeUpdate": true, "Service": {"ID": "web-1", "Service": "web", "Port": 81}}`},
		{register, `{"Node": "n1", "SkipNodeUpdate": true, "Check": {"CheckID": "c", "Status": "passing", "Output": "a"}}`},
		{register, `{"Node": "n1", "SkipNodeUpdate": true, "Check": {"CheckID": "c", "Status": "passing", "Output": "b"}}`},
		{deregister, `{"Node": "n1", "CheckID": "c"}`},
		{deregister, `{"Node": "n2", "ServiceID": "web-2"}`},
		{deregister, `{"Node": "n2"}`},
	} {
		index := f.do("GET", "/v1/internal/ui/nodes", "").header.Get("X-Consul-Index")
		f.put("/v1/kv/a", step.body)
		if got := f.do("GET", "/v1/internal/ui/nodes", "").header.Get("X-Consul-Index"); got != index {
			t.Errorf("a key moves the index from %s to %s", index, got)
		}
		woken := make(chan string, 1)
		go func() {
			r := f.do("GET", fmt.Sprintf("/v1/internal/ui/nodes?index=%s&wait=1m", index), "")
			woken <- r.header.Get("X-Consul-Index")
		}()
		f.put(step.path, step.body)
		if got := <-woken; got == index || got == "" {
			t.Errorf("%s: woken at %s", step.body, got)
		}
	}
}

// Definitions are accepted as consul-esm's users and Consul's clients write them, and returned as they expect.
func TestCheckDefinition(t *testing.T) {
	for sent, shown := range map[string]string{
		`{"HTTP": "https://db.example:9/up", "Interval": "5s", "Timeout": "2s", "TLSSkipVerify": true, "Header": {"A": ["b"]}}`: `{"HTTP":"https://db.example:9/up","Header":{"A":["b"]},"TLSSkipVerify":true,"Interval":"5s","Timeout":"2s"}`,
		`{"tcp": "db.example:5432"}`: `{"TCP":"db.example:5432","Interval":"30s"}`,
		`{"TCP": "db.example:1", "Interval": 1000000000, "Observers": 3, "DeregisterCriticalServiceAfter": "30m"}`: `{"TCP":"db.example:1","Interval":"1s","DeregisterCriticalServiceAfter":"30m0s","Observers":3}`,
		`{}`:   `{}`,
		`null`: `{}`,
		`{"Interval": "10s", "HTTP": "", "TCP": ""}`: `{}`,
	} {
		f := newFixture(t, nil)
		f.put("/v1/catalog/register", `{"Node": "n1", "Address": "192.0.2.1", "Check": {"Name": "up", "Status": "passing", "Definition": `+sent+`}}`)
		if got := f.get("/v1/health/node/n1"); !strings.Contains(got, `"Definition":`+shown+`,`) || !strings.Contains(got, `"Status":"passing"`) {
			t.Errorf("%s is shown as %s", sent, got)
		}
	}
}

func TestSendIsHiddenAndKept(t *testing.T) {
	const secret = "AUTH secret"
	check := func(target, send string) string {
		return fmt.Sprintf(`{"Node": "n1", "Name": "up", "Definition": {"TCP": %q, "Send": %q, "Expect": "OK"}}`, target, send)
	}
	register := func(check string) string { return `{"Node": "n1", "Address": "192.0.2.1", "Check": ` + check + `}` }
	txn := func(check string) string { return `[{"Check": {"Verb": "set", "Check": ` + check + `}}]` }

	for _, tc := range []struct {
		name, path, body string
		status           int
		stored           string
	}{
		{"written back", "/v1/catalog/register", register(check("db:1", "<hidden>")), 200, secret},
		{"written back in a transaction", "/v1/txn", txn(check("db:1", "<hidden>")), 200, secret},
		{"another target", "/v1/catalog/register", register(check("other:1", "<hidden>")), 400, secret},
		{"another target in a transaction", "/v1/txn", txn(check("other:1", "<hidden>")), 400, secret},
		{"another text", "/v1/catalog/register", register(check("other:1", "PING")), 200, "PING"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			f := newFixture(t, nil)
			f.put("/v1/catalog/register", register(check("db:1", secret)))

			if shown := f.get("/v1/health/node/n1"); strings.Contains(shown, secret) || !strings.Contains(shown, "hidden") {
				t.Errorf("the text is not hidden in %s", shown)
			}
			if r := f.do("PUT", tc.path, tc.body); r.status != tc.status {
				t.Errorf("got %d %s, want %d", r.status, r.body, tc.status)
			}
			if got := f.state.Snapshot().Check("n1", "up").Definition.Send; got != tc.stored {
				t.Errorf("the check sends %q, want %q", got, tc.stored)
			}
		})
	}
}

// A check that no agent can probe keeps its registered status, and reports why it is not probed.
func TestBadCheckDefinition(t *testing.T) {
	f := newFixture(t, nil)
	for sent, want := range map[string]string{
		`{"Args": ["/bin/true"], "Interval": "1s"}`:             "args: other agents cannot probe a script check",
		`{"File": "/etc/passwd", "Interval": "1s"}`:             "file: other agents",
		`{"HTTP": "file:///etc/passwd"}`:                        "http: ",
		`{"TCP": "x:1", "Interval": "1ms"}`:                     "interval: ",
		`{"TCP": "x:1", "UDP": "x:1"}`:                          "udp: a check can have only one kind",
		`{"TCP": "x:1", "Observers": 99}`:                       "observers: 99 is more than the maximum",
		`{"TCP": "x:1", "TLSCertFile": "c", "TLSKeyFile": "k"}`: "tls_cert_file: ",
	} {
		f.put("/v1/catalog/register", `{"Node": "n1", "Address": "192.0.2.1", "Check": {"Name": "up", "Status": "passing", "Definition": `+sent+`}}`)
		if got := f.get("/v1/health/node/n1"); !strings.Contains(got, `"NotProbed":"`+want) || !strings.Contains(got, `"Status":"passing"`) {
			t.Errorf("%s is shown as %s", sent, got)
		}
	}
}

// An instance's DNS settings appear wherever the instance does. TestReads covers instances without any.
func TestDNSSettingsJSON(t *testing.T) {
	f, a := newAgentFixture(t)
	for sent, want := range map[string]string{
		`{"Priority": 10, "TTL": "90s", "ALPN": ["h2", "h3"]}`: `{"Priority":10,"TTL":"1m30s","ALPN":["h2","h3"]}`,
		`{"ttl": 0}`:          `{"Priority":1,"TTL":"0s"}`,
		`{"priority": 0}`:     `{"Priority":0}`,
		`{"TTL": 5000000000}`: `{"Priority":1,"TTL":"5s"}`,
		`{}`:                  `{"Priority":1}`,
	} {
		f.put("/v1/catalog/register", `{"Node": "n1", "Address": "10.0.0.1", "Service": {"Service": "web", "DNS": `+sent+`}}`)
		a.set([]*catalog.Instance{f.state.Snapshot().Instance("n1", "web")}, nil)
		for path, key := range map[string]string{
			"catalog/service/web": "ServiceDNS", "health/service/web": "DNS", "catalog/node/n1": "DNS", "catalog/node-services/n1": "DNS",
			"agent/service/web": "DNS", "agent/services": "DNS",
		} {
			if got := f.get("/v1/" + path); !strings.Contains(got, `"`+key+`":`+want) {
				t.Errorf("%s after %s: no %s in %s", path, sent, want, got)
			}
		}
		// The agent accepts its own output as input.
		var def catalog.ServiceDefinition
		if err := f.decodeText(`{"name": "web", "dns": `+want+`}`, &def); err != nil || !def.DNS.Equal(f.state.Snapshot().Instance("n1", "web").DNS) {
			t.Errorf("%s sent again is %+v (%v)", want, def.DNS, err)
		}
	}
}

// decodeText decodes JSON as the body of a request.
func (f *fixture) decodeText(text string, into any) (err error) {
	rt := endpoint.NewRoute("/", endpoint.Local, endpoint.Put(endpoint.Public, func(r *endpoint.Request) (endpoint.Response, error) {
		err = r.Decode(into)
		return endpoint.Response{}, nil
	}))
	f.dispatcher.Serve(httptest.NewRecorder(), httptest.NewRequest("PUT", "/", strings.NewReader(text)), &rt, nil, new(recorder).sent)
	return err
}

func TestClientSendsDNS(t *testing.T) {
	text, err := json.Marshal(catalog.ServiceDefinition{Name: "web", DNS: &catalog.InstanceDNS{Priority: 0, ALPN: []string{"h2"}}})
	if err != nil {
		t.Fatal(err)
	}
	var got catalog.ServiceDefinition
	if err := newFixture(t, nil).decodeText(string(text), &got); err != nil || got.DNS == nil || got.DNS.Priority != 0 || got.DNS.TTL != nil || len(got.DNS.ALPN) != 1 {
		t.Errorf("%s decodes as %+v (%v)", text, got.DNS, err)
	}
}

func TestGuardJSON(t *testing.T) {
	f, a := newAgentFixture(t)
	const sent, want = `{"WhenAllCritical": "all", "brake_percent": 50, "BrakeWindow": "20s", "SlowStart": 30000000000}`,
		`{"WhenAllCritical":"all","BrakePercent":50,"BrakeWindow":"20s","SlowStart":"30s"}`
	f.put("/v1/catalog/register", `{"Node": "n1", "Address": "10.0.0.1", "Service": {"Service": "web", "Guard": `+sent+`}}`)
	row := f.state.Snapshot().Instance("n1", "web")
	a.set([]*catalog.Instance{row}, nil)
	for path, key := range map[string]string{
		"catalog/service/web": "ServiceGuard", "health/service/web": "Guard", "catalog/node/n1": "Guard", "agent/service/web": "Guard",
	} {
		if got := f.get("/v1/" + path); !strings.Contains(got, `"`+key+`":`+want) {
			t.Errorf("%s: no %s in %s", path, want, got)
		}
	}
	var def catalog.ServiceDefinition
	if err := f.decodeText(`{"name": "web", "guard": `+want+`}`, &def); err != nil || !def.Guard.Equal(row.Guard) {
		t.Errorf("%s sent again is %+v (%v)", want, def.Guard, err)
	}
}

// The locality of a node or instance appears wherever that does.
func TestLocalityJSON(t *testing.T) {
	f, a := newAgentFixture(t)
	f.put("/v1/catalog/register", `{"Node": "n1", "Address": "10.0.0.1", "Locality": {"Region": "eu", "Zone": "a"},
		"Service": {"Service": "web", "Locality": {"Region": "eu", "Zone": "b"}}}`)
	a.set([]*catalog.Instance{f.state.Snapshot().Instance("n1", "web")}, nil)
	const node, instance = `"Locality":{"Region":"eu","Zone":"a"}`, `"Locality":{"Region":"eu","Zone":"b"}`
	for path, want := range map[string][]string{
		"catalog/nodes": {node}, "catalog/node/n1": {node, instance}, "catalog/node-services/n1": {node, instance},
		"health/service/web": {node, instance}, "catalog/service/web": {`"Service` + instance[1:]},
		"agent/service/web": {instance}, "agent/services": {instance},
	} {
		for _, w := range want {
			if got := f.get("/v1/" + path); !strings.Contains(got, w) {
				t.Errorf("%s: no %s in %s", path, w, got)
			}
		}
	}
	for body, want := range map[string]string{
		`{"Node": "n1", "Address": "10.0.0.1", "Locality": {"Zone": "a"}}`:                                       "Locality.zone: is set without a region",
		`{"Node": "n1", "Address": "10.0.0.1", "Service": {"Service": "web", "Locality": {"Region": "\u0001"}}}`: "Service.locality.region: ",
	} {
		if r := f.do("PUT", "/v1/catalog/register", body); r.status != 400 || !strings.Contains(r.body, want) {
			t.Errorf("%s: %d %s", body, r.status, r.body)
		}
	}
	if r := f.do("PUT", "/v1/agent/service/register", `{"Name": "web", "Locality": {"Region": "eu"}}`); r.status != 200 {
		t.Errorf("at the agent: %d %s", r.status, r.body)
	}
}

// The mesh lists are empty even for an existing service, and their index never changes.
func TestNoMesh(t *testing.T) {
	f := newFixture(t, nil)
	if r := f.do("PUT", "/v1/catalog/register", `{"Node": "n1", "Address": "10.0.0.1", "Service": {"Service": "web"}}`); r.status != http.StatusOK {
		t.Fatal(r.body)
	}
	for _, path := range []string{
		"/v1/health/connect/web?passing", "/v1/health/ingress/web", "/v1/catalog/connect/web?tag=a", "/v1/catalog/gateway-services/web",
		"/v1/health/connect/web?filter=Service.Port==80", "/v1/catalog/gateway-services/web?filter=Protocol==http", "/v1/health/connect/web?index=1&wait=1ms",
	} {
		r := f.do("GET", path, "")
		if r.status != http.StatusOK || r.body != "[]" || r.index() != "1" || r.header.Get("X-Consul-KnownLeader") != "true" {
			t.Errorf("%s: %d %s %v", path, r.status, r.body, r.header)
		}
	}
	for _, path := range []string{"/v1/connect/ca/roots", "/v1/connect/intentions", "/v1/config/service-defaults", "/v1/discovery-chain/web", "/v1/peerings"} {
		if r := f.do("GET", path, ""); r.status != http.StatusNotFound {
			t.Errorf("%s: %d %s", path, r.status, r.body)
		}
	}
}

func TestPrometheusSDHasALabelForEachNamedPort(t *testing.T) {
	f := newFixture(t, nil)
	if _, err := f.consensus.Apply(t.Context(), &command.SetLevel{Level: catalog.Level}); err != nil {
		t.Fatal(err)
	}
	f.put("/v1/catalog/register", `{"Node": "n1", "Address": "10.0.0.1", "Service": {"Service": "web",
		"Ports": [{"Name": "http", "Port": 80, "Default": true}, {"Name": "admin-api", "Port": 9100}]}}`)

	got := f.get("/v1/prometheus/sd")
	for _, label := range []string{`_port":"80"`, `_port_http":"80"`, `_port_admin_api":"9100"`} {
		if !strings.Contains(got, `"__meta_consul_service`+label) {
			t.Errorf("no label ends in %s: %s", label, got)
		}
	}
}

func TestPrometheusSD(t *testing.T) {
	f := newFixture(t, nil)
	if got := f.get("/v1/prometheus/sd"); strings.TrimSpace(got) != "[]" {
		t.Errorf("empty catalog: %s", got)
	}
	twoWebs(f)
	const web1 = `{"targets":["10.0.0.1:80"],"labels":{"__meta_consul_address":"10.0.0.1","__meta_consul_dc":"dc1",
		"__meta_consul_health":"passing","__meta_consul_metadata_rack":"a","__meta_consul_node":"n1","__meta_consul_service":"web",
		"__meta_consul_service_address":"","__meta_consul_service_id":"web","__meta_consul_service_metadata_version":"2",
		"__meta_consul_service_port":"80","__meta_consul_tagged_address_lan":"10.0.0.1","__meta_consul_tags":",v1,Blue,"}}`
	const web2 = `{"targets":["10.0.1.2:0"],"labels":{"__meta_consul_address":"10.0.0.2","__meta_consul_dc":"dc1",
		"__meta_consul_health":"critical","__meta_consul_node":"n2","__meta_consul_service":"web","__meta_consul_service_address":"10.0.1.2",
		"__meta_consul_service_id":"web-2","__meta_consul_service_port":"0","__meta_consul_tags":",v1,"}}`
	const db = `{"targets":["10.0.0.2:0"],"labels":{"__meta_consul_address":"10.0.0.2","__meta_consul_dc":"dc1",
		"__meta_consul_health":"passing","__meta_consul_node":"n2","__meta_consul_service":"db","__meta_consul_service_address":"",
		"__meta_consul_service_id":"db","__meta_consul_service_port":"0","__meta_consul_tags":",,"}}`
	for _, tt := range []struct{ query, want string }{
		{"", "[" + web1 + "," + db + "," + web2 + "]"},
		{"?service=WEB", "[" + web1 + "," + web2 + "]"},
		{"?service=db&service=web&tag=blue", "[" + web1 + "]"},
		{"?passing", "[" + web1 + "," + db + "]"},
		{"?node-meta=rack:a", "[" + web1 + "]"},
		{"?filter=Service.Port==80", "[" + web1 + "]"},
		{"?service=none", "[]"},
	} {
		r := f.do("GET", "/v1/prometheus/sd"+tt.query, "")
		if r.status != 200 || r.header.Get("Content-Type") != "application/json" || r.index() != "3" {
			t.Errorf("%s: %d %v", tt.query, r.status, r.header)
		}
		expectJSON(t, tt.query, r.body, tt.want)
	}
	for _, bad := range []string{"?filter=Nothing==1", "?passing=maybe", "?index=x"} {
		if r := f.do("GET", "/v1/prometheus/sd"+bad, ""); r.status != 400 {
			t.Errorf("%s: %d %s", bad, r.status, r.body)
		}
	}
}

func TestPrometheusTargetsWithoutALeader(t *testing.T) {
	for _, c := range []struct {
		name, query string
		headers     []string
		noCopy      bool
		status      int
		want        string
	}{
		{name: "the agent answers from its copy", status: 200, want: `"__meta_consul_service":"web"`},
		{name: "parameters still select", query: "?service=none", status: 200, want: "[]"},
		{name: "a consistent read needs a leader", query: "?consistent", status: 500, want: "no leader"},
		{name: "a limit of age holds", query: "?cached", headers: []string{"Cache-Control: max-age=1"}, status: 500, want: "no leader"},
		{name: "no copy is not an empty list", noCopy: true, status: 500, want: "still being loaded"},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newFixture(t, nil)
			twoWebs(f)
			f.consensus.fail(catalog.Errorf(catalog.Unavailable, "no leader"))
			f.consensus.empty.Store(c.noCopy)

			r := f.do("GET", "/v1/prometheus/sd"+c.query, "", c.headers...)
			if r.status != c.status || !strings.Contains(r.body, c.want) {
				t.Errorf("got %d %s, want %d with %s", r.status, r.body, c.status, c.want)
			}
		})
	}
}

func TestClientListsPrometheusTargetsWithoutAServer(t *testing.T) {
	f := newFixture(t, func(_ *Config, d *Deps) { d.ToServer = http.NotFoundHandler() })
	twoWebs(f)
	if got := f.get("/v1/prometheus/sd"); !strings.Contains(got, `"__meta_consul_service":"web"`) {
		t.Errorf("got %s, want the targets of the agent's copy", got)
	}
}

package agent

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"muster/catalog/api"
	"muster/catalog/health"
	"muster/catalog/source/kubernetes/kubeapi"
	"muster/catalog/source/kubernetes/kubetest"
	"muster/contrib/testkit/testhost"
	"muster/contrib/testkit/testwait"
)

// estate is a server that syncs with Consul, and a client that has all other sources. Its one instance is of the service
// web, at 192.0.2.7:80.
type estate struct {
	*testing.T
	server, client, consul *testAgent
	kubernetes             *kubetest.Server

	socket     string
	engine     *engine
	containers *http.Server
}

// gone is the status of an instance that its source has removed.
const gone = "gone"

// instanceSources give the instance a status: passing at first, then critical, then gone.
var instanceSources = map[string]func(e *estate, status string){
	"file": func(e *estate, status string) {
		e.atClient(status, func(definition string) { e.reloadWith(`{"service": ` + definition + `}`) }, func() { e.reloadWith("{}") })
	},
	"http": func(e *estate, status string) {
		e.atClient(status, func(definition string) { e.client.mustPut("/v1/agent/service/register", definition) },
			func() { e.client.mustPut("/v1/agent/service/deregister/web", "") })
	},
	"catalog":    func(e *estate, status string) { inCatalog(e.client, status, `{"WhenAllCritical": "all"}`) },
	"consul":     func(e *estate, status string) { inCatalog(e.consul, status, "null") },
	"container":  (*estate).setContainer,
	"kubernetes": (*estate).setPod,
}

// instanceConsumers report whether they give out the instance as usable.
var instanceConsumers = []struct {
	name string
	has  func(*estate) bool
}{
	{"dns", func(e *estate) bool { return e.resolvesAt(e.client) }},
	{"transfer", (*estate).inTransfer},
	{"history", (*estate).inHistory},
	{"http", func(e *estate) bool { return e.replyHas("/v1/health/service/web?passing", `"Address":"192.0.2.7"`) }},
	{"http_sd", func(e *estate) bool {
		return e.replyHas("/v1/prometheus/sd?service=web", `"192.0.2.7:80"`, `"__meta_consul_health":"passing"`)
	}},
	{"sync", func(e *estate) bool { return e.resolvesAt(e.consul) }},
}

func TestEverySourceReachesEveryConsumer(t *testing.T) {
	scenario(t)
	const all = "dns transfer history http http_sd sync"
	for source, set := range instanceSources {
		t.Run(source, func(t *testing.T) {
			e := startEstate(t)
			for _, step := range []struct {
				name string
				do   func()
				// Consul owns its instances. A hold does not reach them there, and their copies have no guard.
				want, ofConsul string
			}{
				{"it passes", func() { set(e, "passing") }, all, all},
				{"it is held", e.hold, "", "sync"},
				{"the hold is lifted", e.lift, all, all},
				{"it fails under a guard", func() { set(e, "critical") }, "dns transfer history", ""},
				{"it is held under the guard", e.hold, "", ""},
				{"that hold is lifted", e.lift, "dns transfer history", ""},
				{"it is gone", func() { set(e, gone) }, "", ""},
			} {
				if source == "consul" {
					step.want = step.ofConsul
				}
				step.do()
				testwait.Equal(t, step.name, step.want, e.consumers)
			}
			for _, a := range []*testAgent{e.server, e.client, e.consul} {
				testwait.Until(t, "no row is left", func() bool { return len(a.node.State.Snapshot().Entries("web")) == 0 })
			}
		})
	}
}

func startEstate(t *testing.T) *estate {
	dir := testhost.SocketDir(t)
	e := &estate{T: t, consul: startAgent(t, "", nil), kubernetes: kubetest.New("1"), socket: filepath.Join(dir, "s")}
	e.engine = new(engine)
	e.containers = e.engine.serve(t, e.socket)
	kubeconfig := filepath.Join(dir, "kubeconfig")
	if err := os.WriteFile(kubeconfig, kubetest.Kubeconfig(e.serve(e.kubernetes)), 0o600); err != nil {
		t.Fatal(err)
	}
	c := setup{files: map[string]string{"a.json": fmt.Sprintf(`{
		"consul": {"address": %q}, "dns_config": {"transfer": {"networks": ["127.0.0.0/8"]}}
	}`, e.serve(asConsul(e.consul)))}}.startCluster(t, 1, 0)
	e.server = c.by["s1"]
	e.client = c.start(setup{name: "c1", client: true, dataDir: t.TempDir(), files: map[string]string{"a.json": fmt.Sprintf(`{
		"guard": {"when_all_critical": "all"}, "containers": {"socket": %q},
		"kubernetes": {"cluster": "prod", "kubeconfig": %q, "namespaces": {"shop": ["web"]}}
	}`, e.socket, kubeconfig)}})
	c.awaitStable()
	e.server.awaitLatestLevel()
	e.consul.awaitLatestLevel()
	return e
}

func (e *estate) serve(h http.Handler) (address string) {
	server := httptest.NewServer(h)
	e.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

// asConsul lets an agent play Consul, to which the check of a hold is one like any other.
func asConsul(a *testAgent) http.Handler {
	replace := func(body io.ReadCloser, from, to string) io.ReadCloser {
		defer body.Close()
		text, _ := io.ReadAll(body) // a part does not have the announced length, or is no JSON
		return io.NopCloser(bytes.NewReader(bytes.ReplaceAll(text, []byte(from), []byte(to))))
	}
	return &httputil.ReverseProxy{
		Transport: a.http.Transport,
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(&url.URL{Scheme: "http", Host: a.HTTPAddrs()[0].String()})
			r.Out.Header.Del("Accept-Encoding")
			if r.Out.Body != nil {
				r.Out.Body = replace(r.Out.Body, ":_hold:", ":_copy:")
			}
		},
		ModifyResponse: func(r *http.Response) error {
			r.Body = replace(r.Body, ":_copy:", ":_hold:")
			return nil
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			http.Error(w, err.Error(), http.StatusBadGateway)
		},
	}
}

func (e *estate) atClient(status string, register func(definition string), deregister func()) {
	switch status {
	case "passing":
		register(`{"name": "web", "address": "192.0.2.7", "port": 80, "check": {"ttl": "1h", "status": "passing"}}`)
	case gone:
		deregister()
	default:
		e.client.mustPut("/v1/agent/check/fail/service:web", "")
	}
}

func (e *estate) reloadWith(file string) {
	e.client.write("web.json", file)
	e.client.mustPut("/v1/agent/reload", "")
}

// inCatalog writes the instance to an external node without an address.
func inCatalog(a *testAgent, status, guard string) {
	if status == gone {
		a.put("/v1/catalog/deregister", `{"Node": "ext", "ServiceID": "web"}`)
		return
	}
	a.put("/v1/catalog/register", fmt.Sprintf(`{"Node": "ext", "SkipNodeUpdate": true,
		"Service": {"Service": "web", "Address": "192.0.2.7", "Port": 80, "Guard": %s},
		"Check": {"Name": "up", "ServiceID": "web", "Status": %q}}`, guard, status))
}

// setContainer restarts the engine, so that the agent lists its containers again.
func (e *estate) setContainer(status string) {
	next := new(engine)
	if result, runs := map[string]string{"passing": "healthy", "critical": "unhealthy"}[status]; runs {
		next.running = fmt.Sprintf(`{"Id": "0", "Name": "/web", "Config": {"Image": "web"},
			"State": {"Running": true, "StartedAt": "2020-01-01T00:00:00Z", "Health": {"Status": %q}},
			"NetworkSettings": {"Ports": {"80/tcp": [{"HostIp": "192.0.2.7", "HostPort": "80"}]}}}`, result)
	}

	// Unlike Docker and Podman, the mock replays no events. An agent that got its list from the old engine and its events
	// from the new one would never see the change.
	testwait.Until(e.T, "the agent follows the engine's events", e.engine.followed.Load)
	e.containers.Close()

	e.engine = next
	e.containers = next.serve(e.T, e.socket)
}

func (e *estate) setPod(status string) {
	named := kubeapi.Metadata{Namespace: "shop", Name: "web", Labels: kubeapi.Labels{Service: "web"}}
	slice := &kubeapi.EndpointSlice{Metadata: named, Ports: []kubeapi.Port{{Name: "http", Port: 80}}}
	if status != gone {
		slice.Endpoints = []kubeapi.Endpoint{{Addresses: []string{"192.0.2.7"}, Conditions: kubeapi.Conditions{Ready: new(status == "passing")}}}
	}
	e.kubernetes.Set(&kubeapi.Service{Metadata: named})
	e.kubernetes.Set(slice)
}

func (e *estate) hold() {
	e.client.mustPut("/v1/holds", `{"Selection": {"Service": "web"}, "Force": true}`)
}
func (e *estate) lift() { e.client.mustPut("/v1/holds/lift", `{"Service": "web"}`) }

// consumers names those that have the instance.
func (e *estate) consumers() string {
	var names []string
	for _, c := range instanceConsumers {
		if c.has(e) {
			names = append(names, c.name)
		}
	}
	return strings.Join(names, " ")
}

func (e *estate) resolvesAt(a *testAgent) bool { return a.lookup("web.service.consul") == "192.0.2.7" }

func (e *estate) replyHas(path string, texts ...string) bool {
	_, body := e.client.call("GET", path, "")
	for _, text := range texts {
		if !strings.Contains(body, text) {
			return false
		}
	}
	return true
}

func (e *estate) inTransfer() (found bool) {
	parts, err := new(dns.Transfer).In(new(dns.Msg).SetAxfr("consul."), e.server.DNSAddrs()[0].String())
	if err != nil {
		e.Fatal(err)
	}
	for part := range parts {
		for _, record := range part.RR {
			a, is := record.(*dns.A)
			found = found || is && a.Hdr.Name == "web.service.consul." && a.A.String() == "192.0.2.7"
		}
	}
	return found
}

// inHistory asks whether the instance is in DNS at the end of the history.
func (e *estate) inHistory() bool {
	var h api.History
	if _, body := e.client.call("GET", "/v1/history?service=web", ""); json.Unmarshal([]byte(body), &h) != nil {
		e.Fatalf("the history is %s", body)
	}
	var then api.PastService
	_, body := e.client.call("GET", "/v1/history/service/web?at="+h.Ends.UTC().Format(time.RFC3339Nano), "")
	if json.Unmarshal([]byte(body), &then) != nil {
		e.Fatalf("the service was %s", body)
	}
	return len(then.Instances) == 1 && health.Verdict(then.Instances[0].Verdict).In()
}

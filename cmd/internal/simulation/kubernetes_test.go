package simulation

import (
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"muster/catalog/source/kubernetes/kubeapi"
	"muster/catalog/source/kubernetes/kubetest"
	"muster/cmd/internal/simulation/plan"
)

var apiServerAddr = netip.MustParseAddrPort("10.0.9.64:80")

// How long a change in Kubernetes may take to reach all agents.
const (
	podTime      = 500 * time.Millisecond
	takeoverTime = 5 * time.Second
	// outageTime is for a change that waits for servers, and for the source's backoff after them.
	outageTime = 30 * time.Second
)

// kubernetes lets two clients copy a fake Kubernetes cluster through faults, and then removes the cluster. The model knows
// nothing of its rows, so the step checks them itself, and plans do not draw it.
func (c *cluster) kubernetes(s plan.Step) bool {
	agents := c.named(s.At)
	if len(agents) != 2 || !c.audited {
		return false
	}
	c.stopWorkload()
	api, machine := kubetest.New("1"), c.net.AddHost(apiServerAddr.Addr())
	listener, err := machine.Start().Listen("tcp", apiServerAddr.String())
	must(err)
	server := &http.Server{Handler: api}
	c.background.Go(func() { _ = server.Serve(listener) }) // it ends with Close
	defer server.Close()
	api.Set(&kubeapi.Service{Metadata: kubeapi.Metadata{Namespace: "shop", Name: "pods"}})
	// change replaces the only pod, and returns its address.
	change := func() string {
		address := fmt.Sprint("10.8.0.", c.unique())
		api.Set(&kubeapi.EndpointSlice{
			Metadata:  kubeapi.Metadata{Namespace: "shop", Name: "pods", Labels: kubeapi.Labels{Service: "pods"}},
			Endpoints: []kubeapi.Endpoint{{Addresses: []string{address}}},
		})
		return address
	}

	first, second := agents[0], agents[1]
	for _, h := range agents {
		c.runSource(h, true)
		c.expectPod("at the start", change(), takeoverTime)
	}
	c.expectPod("in calm weather", change(), podTime)
	saved := first.demand("GET", "/v1/snapshot", "").body

	c.stopAgent(first, "power-cut")
	c.expectPod("after the writer's host has vanished", change(), takeoverTime)
	c.startAgent(first)
	c.expectPod("after it has returned", change(), takeoverTime)
	time.Sleep(takeoverTime)
	c.stopAgent(second, "stop")
	c.expectPod("after the writer has stopped", change(), podTime)
	c.startAgent(second)

	servers := c.named("servers")
	for _, h := range servers {
		c.stopAgent(h, "kill")
	}
	pod := change()
	time.Sleep(outageTime)
	for _, h := range servers {
		c.startAgent(h)
	}
	c.expectPod("after an outage of the servers", pod, outageTime)
	first.insist("PUT", "/v1/snapshot", saved)
	time.Sleep(takeoverTime)
	c.expectPod("after a restore", pod, takeoverTime)

	for _, h := range agents {
		c.runSource(h, false)
	}
	change()
	time.Sleep(outageTime)
	c.expectPod("without a source", pod, 0)
	for _, node := range []string{"k8s-prod", "k8s-prod.lease"} {
		first.demand("PUT", "/v1/catalog/deregister", jsonOf(object{"Node": node}))
	}
	time.Sleep(podTime)
	c.startWorkload()
	return true
}

// runSource restarts an agent with or without the source.
func (c *cluster) runSource(h *host, on bool) {
	cfg := object{}
	if on {
		kubeconfig, token := filepath.Join(h.dir, "kubeconfig"), filepath.Join(h.dir, "kubernetes.token")
		must(os.WriteFile(kubeconfig, kubetest.Kubeconfig(apiServerAddr.String()), 0o600))
		must(os.WriteFile(token, []byte(managementToken), 0o600))
		cfg["kubernetes"] = object{"cluster": "prod", "kubeconfig": kubeconfig, "acl_token_file": token, "namespaces": object{"shop": []string{"pods"}}}
	}
	must(os.WriteFile(filepath.Join(h.configDir(), "kubernetes.json"), []byte(jsonOf(cfg)), 0o600))
	c.stopAgent(h, "stop")
	c.startAgent(h)
}

// expectPod waits until every running agent answers with one pod.
func (c *cluster) expectPod(when, address string, within time.Duration) {
	began := time.Now()
	for _, h := range c.hosts {
		for h.answers() {
			const name = "pods.service.consul."
			r := c.ask(h, name, "A", way{transport: "udp"})
			records, _ := recordsOf(r.Answer, r.Extra, name, "A")
			if slices.Equal(records, []string{address}) {
				break
			}
			if time.Since(began) >= within {
				broken("DNS follows Kubernetes", "%s, %s answers %q and not %s within %v", when, h.Label, records, address, within)
			}
			time.Sleep(20 * time.Millisecond)
		}
	}
	c.log.note("DNS follows Kubernetes %s, in %v", when, time.Since(began))
}

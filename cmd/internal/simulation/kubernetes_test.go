package simulation

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"muster/catalog/source/kubernetes/kubeapi"
	"muster/catalog/source/kubernetes/kubetest"
	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/plan"
)

// The steps here follow kubernetes.md. The cluster has one Service, whose pods join the machines of podService.

const (
	podNamespace, podService = "shop", "web"
	leaseCheck               = "kubernetes-sync"
)

var apiServerAddr = netip.MustParseAddrPort("10.0.9.64:80")

// kubernetes is a fake API server, and what the steps have stored in it.
type kubernetes struct {
	*kubetest.Server
	http    *http.Server
	failing bool
	pods    map[string]plan.Step // by name
}

func (c *cluster) startKubernetes() {
	if !c.Kubernetes {
		return
	}
	k := &kubernetes{Server: kubetest.New("1"), pods: map[string]plan.Step{}}
	c.kubernetes, k.http = k, &http.Server{Handler: k}
	listener, err := c.net.AddHost(apiServerAddr.Addr()).Start().Listen("tcp", apiServerAddr.String())
	must(err)
	c.background.Go(func() { _ = k.http.Serve(listener) }) // it ends with Close
	k.Set(&kubeapi.Node{Metadata: kubeapi.Metadata{Name: "worker", Labels: kubeapi.Labels{Region: "eu"}}})
	c.world.StartKubernetes()
	c.podService(plan.Step{})
}

func (c *cluster) stopKubernetes() {
	if c.kubernetes != nil {
		_ = c.kubernetes.http.Close() // the run is over
	}
}

// kubernetesConfig returns the block of an agent that copies the cluster.
func (h *host) kubernetesConfig() object {
	kubeconfig, token := filepath.Join(h.dir, "kubeconfig"), filepath.Join(h.dir, "kubernetes.token")
	must(os.WriteFile(kubeconfig, kubetest.Kubeconfig(apiServerAddr.String()), 0o600))
	must(os.WriteFile(token, []byte(secret("kubernetes")), 0o600))
	return object{"cluster": "prod", "kubeconfig": kubeconfig, "acl_token_file": token, "namespaces": object{podNamespace: []string{podService}}}
}

// kubernetesRules are those that the manual gives the copy.
var kubernetesRules = fmt.Sprintf(`node %q { policy = "write" } node %q { policy = "write" } service %q { policy = "write" }`, model.PodNode, model.LeaseNode, podService)

func (c *cluster) podService(s plan.Step) bool {
	k := c.kubernetes
	if k == nil {
		return false
	}
	service := &kubeapi.Service{Metadata: kubeapi.Metadata{Namespace: podNamespace, Name: podService, Annotations: map[string]string{
		"consul.hashicorp.com/service-tags": strings.Join(s.Tags, ","), "consul.hashicorp.com/service-weight": fmt.Sprint(cmp.Or(s.Weight, 1)),
	}}}
	service.Spec.Ports = []kubeapi.Port{{Name: "main", Port: 80}, {Name: "admin", Port: 81}}
	if s.Off {
		k.Delete(service)
		c.world.SetPodService(nil)
	} else {
		k.Set(service)
		c.world.SetPodService(&model.PodService{Tags: s.Tags, Weight: cmp.Or(s.Weight, 1)})
	}
	return true
}

// pod writes the slice that has only this pod.
func (c *cluster) pod(s plan.Step) bool {
	k := c.kubernetes
	if k == nil {
		return false
	}
	n := slices.Index(plan.Pods, s.Name)
	s.Address, s.Zone, s.Port = cmp.Or(s.Address, k.pods[s.Name].Address, fmt.Sprint("10.8.0.", n+1)), cmp.Or(s.Zone, "a"), 7900+n
	ready := s.Value != "critical"
	slice := &kubeapi.EndpointSlice{
		Metadata: kubeapi.Metadata{Namespace: podNamespace, Name: s.Name, Labels: kubeapi.Labels{Service: podService}},
		Ports:    []kubeapi.Port{{Name: "main", Port: s.Port}},
		Endpoints: []kubeapi.Endpoint{{
			Addresses: []string{s.Address}, Conditions: kubeapi.Conditions{Ready: &ready, Terminating: s.Value == "terminating"},
			TargetRef: kubeapi.Reference{Kind: "Pod", Name: s.Name}, NodeName: "worker", Zone: s.Zone,
		}},
	}
	if s.AdminPort > 0 {
		slice.Ports = append(slice.Ports, kubeapi.Port{Name: "admin", Port: s.AdminPort})
	}

	pod := podOf(s)
	if k.pods[s.Name] = s; s.Off {
		delete(k.pods, s.Name)
		k.Delete(slice)
		c.world.SetPod(pod.ID, nil)
	} else {
		k.Set(slice)
		c.world.SetPod(pod.ID, pod)
	}
	return true
}

// podOf returns the step's pod as the model knows it.
func podOf(s plan.Step) *model.Pod {
	id := podNamespace + "/" + podService + "/" + s.Name
	pod := &model.Pod{Definition: model.Definition{
		ID: id, Service: podService, Address: s.Address, Port: s.Port, AdminPort: s.AdminPort, Zone: s.Zone,
		Priority: 1, Check: "ready:" + id,
	}}
	if s.Value == "passing" {
		pod.Status = model.Passing
	}
	return pod
}

func (c *cluster) breakAPIServer(s plan.Step) bool {
	k := c.kubernetes
	if k == nil {
		return false
	}
	status := map[string]int{"down": http.StatusServiceUnavailable, "busy": http.StatusTooManyRequests}[s.Value]
	if s.Value == "no-storage" {
		k.LoseStorage()
	} else {
		k.Intercept(func(*http.Request) int { return status })
	}
	k.failing, c.audited = true, false
	c.world.APIServer(false)
	return true
}

func (c *cluster) repairAPIServer(s plan.Step) bool {
	k := c.kubernetes
	if k == nil || !k.failing {
		return false
	}
	if s.Value == "compacted" {
		k.Forget()
	}
	k.Intercept(nil)
	k.failing = false
	c.world.APIServer(true)
	return true
}

// awaitPods waits until the model knows the pods exactly, so that an audit covers them.
func (c *cluster) awaitPods() {
	c.await("the test works", time.Minute, func() error {
		if !c.world.PodsKnown() {
			return errors.New("the model does not know the pods")
		}
		return nil
	})
}

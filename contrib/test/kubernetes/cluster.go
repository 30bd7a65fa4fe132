package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"
)

const (
	pods           = "/api/v1/namespaces/shop/pods"
	services       = "/api/v1/namespaces/shop/services"
	endpointSlices = "/apis/discovery.k8s.io/v1/namespaces/shop/endpointslices"
)

// patience is how long anything may take. The machine may be busy.
const patience = time.Minute

// cluster is an API server, and the DNS of an agent that should follow it.
type cluster struct {
	api, token string
	http       *http.Client
	dns        *net.Resolver
}

func connect(api, caFile, token, dns string) (*cluster, error) {
	ca, err := os.ReadFile(caFile)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) { // TCP carries whole answers, and loses no query
		return new(net.Dialer).DialContext(ctx, "tcp", dns)
	}
	return &cluster{
		api: api, token: token, dns: &net.Resolver{PreferGo: true, Dial: dial},
		http: &http.Client{Timeout: patience, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: true}},
	}, nil
}

// call sends a request whose body is formatted from a template, and returns the body of the response.
func (c *cluster) call(method, path, template string, args ...any) ([]byte, error) {
	req, err := http.NewRequest(method, c.api+path, bytes.NewReader(fmt.Appendf(nil, template, args...)))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+c.token)
	req.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	res, err := c.http.Do(req)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err == nil && res.StatusCode >= 300 {
		err = fmt.Errorf("%s %s: %s: %s", method, path, res.Status, body)
	}
	return body, err
}

// write is call without the response.
func (c *cluster) write(method, path, template string, args ...any) error {
	_, err := c.call(method, path, template, args...)
	return err
}

func (c *cluster) createNode(name, v4, v6 string) error {
	return c.write(http.MethodPost, "/api/v1/nodes", `{"metadata": {"name": %q, "labels": {"topology.kubernetes.io/region": "eu", "topology.kubernetes.io/zone": "eu-a"}},
		"status": {"addresses": [{"type": "InternalIP", "address": %q}, {"type": "InternalIP", "address": %q}]}}`, name, v4, v6)
}

// createService creates a Service that selects the pods of the app with its name.
func (c *cluster) createService(name string) error {
	return c.write(http.MethodPost, services, `{"metadata": {"name": %q}, "spec": {"selector": {"app": %q}, "ports": [{"port": 80}]}}`, name, name)
}

// startPod creates a pod, gives it its addresses, and makes it ready.
func (c *cluster) startPod(app, name, node string, addresses []string) error {
	err := c.write(http.MethodPost, pods, `{"metadata": {"name": %q, "labels": {"app": %q}}, "spec": {"nodeName": %q, "containers": [{"name": "app", "image": "none"}]}}`, name, app, node)
	if err == nil {
		err = c.write(http.MethodPatch, pods+"/"+name+"/status", `{"status": {"phase": "Running", "podIP": %q, "podIPs": [{"ip": "%s"}]}}`, addresses[0], strings.Join(addresses, `"}, {"ip": "`))
	}
	if err != nil {
		return err
	}
	return c.setReady(name, true)
}

func (c *cluster) setReady(pod string, ready bool) error {
	status := "False"
	if ready {
		status = "True"
	}
	return c.write(http.MethodPatch, pods+"/"+pod+"/status", `{"status": {"conditions": [{"type": "Ready", "status": %q}]}}`, status)
}

// deletePod deletes a pod. With a grace period it stays as terminating, because no kubelet ends it.
func (c *cluster) deletePod(pod string, grace int) error {
	return c.write(http.MethodDelete, pods+"/"+pod, `{"gracePeriodSeconds": %d}`, grace)
}

// readyPods returns the sorted addresses of an app's ready pods. It reads the pods, so it shares no step with muster.
func (c *cluster) readyPods(app string) (addresses []string, err error) {
	body, err := c.call(http.MethodGet, pods+"?labelSelector=app%3D"+app, "")
	if err != nil {
		return nil, err
	}
	var list struct {
		Items []struct {
			Metadata struct{ DeletionTimestamp string }
			Status   struct {
				PodIP      string
				Conditions []struct{ Type, Status string }
			}
		}
	}
	err = json.Unmarshal(body, &list)
	for _, p := range list.Items {
		if p.Metadata.DeletionTimestamp == "" && slices.Contains(p.Status.Conditions, struct{ Type, Status string }{"Ready", "True"}) {
			addresses = append(addresses, p.Status.PodIP)
		}
	}
	slices.Sort(addresses)
	return addresses, err
}

// lookup returns the sorted addresses that DNS has for a service.
func (c *cluster) lookup(service string) (addresses []string, err error) {
	ips, err := c.dns.LookupNetIP(context.Background(), "ip4", service+".service.consul.")
	if failure, is := errors.AsType[*net.DNSError](err); is && failure.IsNotFound {
		err = nil
	}
	for _, ip := range ips {
		addresses = append(addresses, ip.Unmap().String())
	}
	slices.Sort(addresses)
	return addresses, err
}

// await asks DNS at an interval until it accepts the addresses of a service.
func (c *cluster) await(service string, interval time.Duration, want string, accepts func([]string) bool) error {
	for end := time.Now().Add(patience); ; time.Sleep(interval) {
		last := time.Now().After(end)
		got, err := c.lookup(service)
		if err == nil && accepts(got) {
			return nil
		}
		if last {
			return cmp.Or(err, fmt.Errorf("%s has the addresses %s, want %s", service, got, want))
		}
	}
}

// awaitExactly waits until a service has these sorted addresses.
func (c *cluster) awaitExactly(service string, want []string) error {
	return c.await(service, 20*time.Millisecond, fmt.Sprint(want), func(got []string) bool { return slices.Equal(got, want) })
}

// awaitPods waits until a service has the addresses of its ready pods.
func (c *cluster) awaitPods(service string) error {
	want, err := c.readyPods(service)
	if err != nil {
		return err
	}
	return c.awaitExactly(service, want)
}

// address returns the nth address of the network 10.NETWORK.0.0/16.
func address(network, n int) string { return fmt.Sprintf("10.%d.%d.%d", network, n/250, 1+n%250) }

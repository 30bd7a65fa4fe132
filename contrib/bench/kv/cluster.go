//go:build linux

package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"muster/contrib/cluster/fleet"
)

// cluster is three running servers and two clients.
type cluster struct {
	Program    string // muster, released or consul
	Setup      string // open or enrolled
	Here, Far  string // the IP addresses of the clients
	Management string // a token, if ACLs are on
	PIDs       []int

	token  string // of the measured requests
	client *http.Client
	count  atomic.Int64 // makes names and values differ
}

func newCluster() *cluster {
	transport := &http.Transport{MaxIdleConnsPerHost: 64, DisableCompression: true}
	return &cluster{client: &http.Client{Transport: transport, Timeout: 20 * time.Second}}
}

// send makes a request that must succeed, and returns its index. into gets the JSON of the response, unless it is nil.
func (c *cluster) send(ip, token, method, path, body string, into any) (index string, err error) {
	req, err := http.NewRequest(method, "http://"+ip+":8500/v1/"+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	if token != "" {
		req.Header.Set("X-Consul-Token", token)
	}
	resp, err := c.client.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	switch {
	case err != nil:
	case resp.StatusCode != http.StatusOK, string(text) == "false", string(text) == "[]":
		err = fmt.Errorf("%s %s at %s (%s): %s: %s", method, path, c.Program, c.Setup, resp.Status, text)
	case into != nil:
		err = json.Unmarshal(text, into)
	}
	return resp.Header.Get("X-Consul-Index"), err
}

// call is a request of a program at the first client.
func (c *cluster) call(method, path, body string, into any) error {
	_, err := c.send(c.Here, c.token, method, path, body, into)
	return err
}

// manage is a request of an operator.
func (c *cluster) manage(method, path, body string, into any) error {
	_, err := c.send(c.Here, c.Management, method, path, body, into)
	return err
}

const rules = `key_prefix "" { policy = "write" }
session_prefix "" { policy = "write" }
service_prefix "" { policy = "write" }
node_prefix "" { policy = "read" }`

// fill creates the program's token, a key, and a service with ten instances.
func (c *cluster) fill() error {
	if c.Management != "" {
		name := fmt.Sprint("program", time.Now().Unix())
		if err := c.manage("PUT", "acl/policy", fmt.Sprintf(`{"Name": %q, "Rules": %q}`, name, rules), nil); err != nil {
			return err
		}
		var token struct{ SecretID string }
		if err := c.manage("PUT", "acl/token", fmt.Sprintf(`{"Policies": [{"Name": %q}]}`, name), &token); err != nil {
			return err
		}
		c.token = token.SecretID
	}
	for i := range 10 {
		node := fmt.Sprintf(`{"Node": "n%d", "Address": "127.0.0.1", "Service": {"Service": "app"},
			"Check": {"Name": "up", "ServiceID": "app", "Status": "passing"}}`, i)
		if err := c.manage("PUT", "catalog/register", node, nil); err != nil {
			return err
		}
	}
	return c.manage("PUT", "kv/one", c.value(), nil)
}

// value returns 100 new bytes.
func (c *cluster) value() string { return fmt.Sprintf("%0100d", c.count.Add(1)) }

// lead gives each round another leader. A client is faster while its own server leads, and chance must not decide that.
func (c *cluster) lead(round int) error {
	var raft struct {
		Servers []struct {
			ID     string
			Leader bool
		}
	}
	if err := c.manage("GET", "operator/raft/configuration", "", &raft); err != nil {
		return err
	}
	next := raft.Servers[round%len(raft.Servers)]
	if next.Leader {
		return nil
	}
	return c.manage("POST", "operator/raft/transfer-leader?id="+next.ID, "", nil)
}

// cpuTime returns what all agents have used.
func (c *cluster) cpuTime() (sum time.Duration, _ error) {
	for _, pid := range c.PIDs {
		used, err := fleet.CPUTime(pid)
		if err != nil {
			return 0, err
		}
		sum += used
	}
	return sum, nil
}

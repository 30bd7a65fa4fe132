package agent

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"muster/consensus/gossip"
)

const (
	oldKey = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s="
	newKey = "rBkFVPRyRDQVxLEJbI5l8RkbKVqVLkbrvLAUk0lKvrM="
)

// rings summarizes each gossip pool: how many members hold each key, and how many encrypt with it.
func (a *testAgent) rings() string {
	code, body := a.call("GET", "/v1/operator/keyring", "")
	var rings []struct {
		WAN               bool
		Datacenter        string
		Messages          map[string]string
		Keys, PrimaryKeys map[string]int
		NumNodes          int
	}
	if err := json.Unmarshal([]byte(body), &rings); err != nil || code != 200 {
		return fmt.Sprint(code, body, err)
	}
	short := strings.NewReplacer(oldKey, "old", newKey, "new")
	count := func(keys map[string]int) string {
		var out []string
		for _, k := range slices.Sorted(maps.Keys(keys)) {
			out = append(out, fmt.Sprintf("%s:%d", k, keys[k]))
		}
		return short.Replace(strings.Join(out, "+"))
	}
	var out []string
	for _, r := range rings {
		pool := r.Datacenter
		if r.WAN {
			pool = "wan"
		}
		if len(r.Messages) > 0 {
			out = append(out, pool+" is silent")
			continue
		}
		out = append(out, fmt.Sprintf("%s of %d: %s, %s", pool, r.NumNodes, count(r.Keys), count(r.PrimaryKeys)))
	}
	slices.Sort(out)
	return strings.Join(out, "; ")
}

func TestKeysAreRotated(t *testing.T) {
	t.Parallel()
	c := setup{files: encrypted(oldKey)}.startCluster(t, nil, 3, 2)
	c.joinWAN()
	client := c.by["c1"]
	key := func(k string) string { return fmt.Sprintf(`{"Key":%q}`, k) }
	held := func(what, lan string) {
		t.Helper()
		wan := strings.ReplaceAll(lan, ":5", ":3")
		eventually(t, what, fmt.Sprintf("dc1 of 5: %s; wan of 3: %s", lan, wan), client.rings)
	}
	held("at first", "old:5, old:5")
	client.want("POST", "/v1/operator/keyring", key(newKey), 200, "")
	held("installed", "old:5+new:5, old:5")
	client.want("PUT", "/v1/operator/keyring", key(newKey), 200, "")
	held("used", "old:5+new:5, new:5")
	if code, _ := client.call("DELETE", "/v1/operator/keyring", key(newKey)); code < 400 {
		t.Errorf("the key in use was removed: %d", code)
	}
	client.want("DELETE", "/v1/operator/keyring", key(oldKey), 200, "")
	held("removed", "new:5, new:5")

	// The configuration still has the old key, but the saved keyring takes precedence.
	if err := client.Close(); err != nil {
		t.Error(err)
	}
	c.restart(client)
	c.settled()

	for what, files := range map[string]map[string]string{"plain": nil, "late": encrypted(oldKey)} {
		stranger := setup{name: what, client: true, dataDir: t.TempDir(), files: files, join: c.addresses()}.start(t)
		eventually(t, what+" is turned away", "true", func() string {
			return fmt.Sprint(strings.Contains(stranger.log.String(), "cannot join yet"))
		})
		for _, a := range c.running() {
			if m := a.node.MemberByID(stranger.node.ID); m != nil {
				t.Errorf("%s let in %+v", a.name, m)
			}
		}
		for _, m := range stranger.node.LAN.Members() {
			if m.ID != stranger.node.ID && m.Status == gossip.Alive {
				t.Errorf("%s has met %+v", what, m)
			}
		}
	}
	c.settled()
}

// Keys are changed from one datacenter, and each command is repeated in the other, as in Consul's runbooks.
func TestKeysOfAllDatacenters(t *testing.T) {
	t.Parallel()
	n := newTestNetwork()
	dc1 := setup{dc: "dc1", files: encrypted(oldKey)}.startCluster(t, n, 1, 1)
	dc2 := setup{dc: "dc2", files: encrypted(oldKey)}.startCluster(t, n, 1, 1)
	dc1.joinWAN(dc2)
	here, there := dc1.by["c1"], dc2.by["s1"]
	key := func(k string) string { return fmt.Sprintf(`{"Key":%q}`, k) }
	held := func(what, keys string) {
		t.Helper()
		for _, a := range []*testAgent{here, there} {
			eventually(t, what+", at "+a.name, fmt.Sprintf("dc1 of 2: %[1]s; dc2 of 2: %[1]s; wan of 2: %[1]s", keys), a.rings)
		}
	}
	twice := func(method, k string) {
		t.Helper()
		here.want(method, "/v1/operator/keyring", key(k), 200, "")
		there.want(method, "/v1/operator/keyring", key(k), 200, "")
	}
	refused := func(method, k, why string) {
		t.Helper()
		if code, text := here.call(method, "/v1/operator/keyring", key(k)); code != 500 || !strings.Contains(text, "no key was changed") || !strings.Contains(text, why) {
			t.Errorf("%s: %d %s, want %q", method, code, text, why)
		}
	}
	held("at first", "old:2, old:2")
	refused("PUT", newKey, "0 of 2 members have the key")

	n.set(func(from, to string) bool { return strings.HasSuffix(from, ".dc2") != strings.HasSuffix(to, ".dc2") })
	eventually(t, "dc2 is cut off", "dc1 of 2: old:2, old:2; dc2 is silent; wan of 1: old:1, old:1", here.rings)
	if code, text := here.call("POST", "/v1/operator/keyring", key(newKey)); code != 500 || !strings.Contains(text, "some members have not changed their keys: datacenter dc2: ") {
		t.Errorf("installed without dc2: %d %s", code, text)
	}
	refused("PUT", newKey, "datacenter dc2 did not answer completely: s1.dc2")
	refused("DELETE", newKey, "datacenter dc2 did not answer completely: s1.dc2")
	eventually(t, "installed where they answer", "dc1 of 2: old:2+new:2, old:2; dc2 is silent; wan of 1: old:1+new:1, old:1", here.rings)
	n.mend()
	eventually(t, "dc2 is back", "dc1 of 2: old:2+new:2, old:2; dc2 of 2: old:2, old:2; wan of 2: old:2+new:1, old:2", here.rings)
	refused("PUT", newKey, "datacenter dc2 0 of 2 members have the key")

	twice("POST", newKey)
	held("installed", "old:2+new:2, old:2")
	refused("DELETE", oldKey, "2 of 2 members encrypt with the key")
	twice("PUT", newKey)
	held("used", "old:2+new:2, new:2")
	twice("DELETE", oldKey)
	held("removed", "new:2, new:2")
}

func encrypted(key string) map[string]string {
	return map[string]string{"key.json": fmt.Sprintf(`{"encrypt": %q}`, key)}
}

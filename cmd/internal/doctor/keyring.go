package doctor

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/cmd/internal/terminal"
	"muster/consensus/gossip"
)

func lookAtKeyring(ctx context.Context, c *chart) []Finding {
	members, err := c.Agent.Members(ctx, false, "")
	if err != nil {
		return fail("see the agent's log", "%v", err)
	}
	if c.set.SerfBindAddrWAN != "" { // where servers of other datacenters have the same steps to take
		abroad, err := c.Agent.Members(ctx, true, "")
		if err != nil {
			return fail("see the agent's log", "%v", err)
		}
		for _, m := range abroad {
			if m.Tags["dc"] != c.set.Datacenter {
				members = append(members, m)
			}
		}
	}
	out := judgeEncryption(members)
	rings, err := c.Agent.GossipKeys(ctx, client.KeyringOptions{})
	if e, isAnswer := errors.AsType[*client.Error](err); isAnswer && e.Status == http.StatusBadRequest {
		if len(out) > 0 {
			return out
		}
		return judgePlain(c.set.BindAddr)
	}
	if err != nil {
		return append(out, warn("check that the servers run and have a leader", "not all keys are known: %v", err)...)
	}
	for _, r := range rings {
		out = append(out, judgeRing(r, c.set.Datacenter)...)
	}
	out = append(out, judgeRings(rings)...)
	if c.cfg != nil {
		out = append(out, judgeFiled(c.cfg.Gossip.Key, rings)...)
	}
	return out
}

// judgeFiled is about the key of the files, which rules only where no other was ever in use.
func judgeFiled(key []byte, rings []api.Keyring) []Finding {
	text := base64.StdEncoding.EncodeToString(key)
	for _, r := range rings {
		if _, used := r.PrimaryKeys[text]; !used && len(key) > 0 && len(r.PrimaryKeys) > 0 {
			return warn("put the key in use into encrypt. Otherwise new agents cannot join", "the key in the files is not the one that members use")
		}
	}
	return nil
}

// judgePlain is about gossip without a key, at an address.
func judgePlain(bind string) []Finding {
	if at, err := netip.ParseAddr(bind); err == nil && at.IsLoopback() {
		return ok("gossip is not encrypted, but does not leave this machine")
	}
	return warn("set encrypt on all agents to what `muster keygen` prints", "gossip is not encrypted: anyone who can reach port 8301 can join as a server")
}

// ringName is what a pool is called in findings, seen from a datacenter.
func ringName(r api.Keyring, own string) string {
	switch {
	case r.WAN:
		return "WAN"
	case strings.EqualFold(r.Datacenter, own):
		return "LAN"
	}
	return "LAN of " + r.Datacenter
}

// judgeRings looks whether all pools encrypt with the same key. Pools that are in the middle of a change are judged by themselves.
func judgeRings(rings []api.Keyring) []Finding {
	by := map[string][]string{}
	for _, r := range rings {
		if len(r.PrimaryKeys) != 1 {
			continue
		}
		for key := range r.PrimaryKeys {
			by[key] = append(by[key], ringName(r, ""))
		}
	}
	if len(by) < 2 {
		return nil
	}
	var groups []string
	for _, pools := range by {
		groups = append(groups, some(pools))
	}
	slices.Sort(groups)
	return fail("`muster keyring -install` the newest key, -use it, then -remove the others: each changes all datacenters",
		"datacenters encrypt with different keys: %s", strings.Join(groups, " against "))
}

// judgeRing looks whether the members of a pool hold the same keys. No key stands in what it says.
func judgeRing(r api.Keyring, own string) []Finding {
	pool, port := ringName(r, own), 8301
	if r.WAN {
		port = 8302
	}
	var missing []string
	for _, key := range slices.Sorted(maps.Keys(r.Keys)) {
		if n := r.Keys[key]; n < r.NumNodes {
			missing = append(missing, fmt.Sprintf("one is on %d of %d", n, r.NumNodes))
		}
	}
	var silent, other, without []string
	for _, name := range slices.Sorted(maps.Keys(r.Messages)) {
		switch r.Messages[name] {
		case string(gossip.OtherKey):
			other = append(other, name)
		case gossip.ErrNotEncrypted.Error():
			without = append(without, name)
		default:
			silent = append(silent, name)
		}
	}
	switch {
	case len(other) > 0:
		return fail(mismatches[gossip.OtherKey], "%s: %s and this agent have different gossip keys: they will not understand each other once gossip is encrypted", pool, some(other))
	case len(silent) > 0 && len(r.Keys) == 0:
		return warn("see `muster members -wan`. Until that datacenter answers, `muster keyring` changes no key anywhere",
			"%s: no member reports its keys: %s", pool, r.Messages[silent[0]])
	case len(silent) > 0:
		return warn(fmt.Sprintf("check that TCP reaches them on port %d. `muster keyring -list` shows their errors", port),
			"%s: %d of %d members do not report their keys: %s", pool, len(silent), r.NumNodes, some(silent))
	case len(without) > 0:
		return nil // judgeEncryption names them
	case len(r.PrimaryKeys) > 1:
		return fail("finish the key change: `muster keyring -use` the new one, then -remove the old one",
			"%s: members encrypt with %d different keys", pool, len(r.PrimaryKeys))
	case len(missing) > 0:
		return warn("`muster keyring -install` it again, or -remove it", "%s: not every key is on every member: %s", pool, some(missing))
	case len(r.Keys) > 1:
		return warn("finish the key change: `muster keyring -remove` those that are not used", "%s: %d keys are installed", pool, len(r.Keys))
	}
	return ok("%s: %s, the same key on all", pool, terminal.Count(r.NumNodes, "member"))
}

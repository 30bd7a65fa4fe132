package simulation

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/plan"
)

// The check here needs no model: whenever a reply changes, its index has risen, and a blocking query has returned.

// tablePaths returns reads that show the replicated tables of dc1, in all the parts that have an own index.
func (c *cluster) tablePaths() []string {
	paths := []string{
		"/v1/catalog/nodes", "/v1/catalog/services", "/v1/health/state/any", "/v1/health/state/critical",
		"/v1/kv/keys/?recurse", "/v1/kv/held/?recurse", "/v1/session/list", "/v1/query", "/v1/holds", "/v1/operator/brakes",
	}
	for _, service := range plan.ServiceNames {
		paths = append(paths, "/v1/catalog/service/"+service, "/v1/health/service/"+service, "/v1/health/checks/"+service)
	}
	for _, node := range c.world.NodeNames(model.Home) {
		paths = append(paths, "/v1/catalog/node/"+node, "/v1/health/node/"+node, "/v1/session/node/"+node)
	}
	if c.ACL {
		paths = append(paths, "/v1/acl/tokens", "/v1/acl/policies", "/v1/acl/roles")
	}
	return paths
}

// inEveryCopy reports whether clients have the rows of a path too.
func inEveryCopy(path string) bool {
	return strings.HasPrefix(path, "/v1/catalog/") || strings.HasPrefix(path, "/v1/health/")
}

// ownCopy returns a read of the agent's own rows. It returns false if the agent has none.
func (h *host) ownCopy(path string) (string, bool) {
	if h.Server {
		return withParameter(path, "stale"), true
	}
	return withParameter(path, "cached"), inEveryCopy(path)
}

// version is a reply with its index. That is 0 after an error.
type version struct {
	reply
	index uint64
}

func (h *host) versionOf(ctx context.Context, path string) version {
	resp, err := h.send(ctx, managementToken, "GET", path, "")
	v := version{reply: replyOf(resp, err)}
	if v.status == http.StatusOK || v.status == http.StatusNotFound {
		v.index, _ = strconv.ParseUint(resp.Header.Get("X-Consul-Index"), 10, 64) // callers notice a 0
	}
	return v
}

// sentry has a blocking query open for each table, at one life of one agent.
type sentry struct {
	at      *host
	life    int
	ctx     context.Context
	dismiss context.CancelFunc
	queries map[string]openQuery // by path
}

// openQuery waits for the version after one.
type openQuery struct {
	after    version
	returned chan struct{}
}

// checkIndexes compares the tables of one of the named agents with those at the last call. Bad weather ends the
// comparison, and the next one is at any of them.
func (c *cluster) checkIndexes(names string) {
	if s := c.sentries[names]; s != nil && (c.calmAgent(s.at.Label) == nil || s.at.lives != s.life) {
		s.dismiss()
		delete(c.sentries, names)
	}
	s := c.sentries[names]
	if s == nil {
		hosts := slices.DeleteFunc(c.named(names), func(h *host) bool { return c.calmAgent(h.Label) == nil })
		if len(hosts) == 0 {
			return
		}
		h := pick(c, hosts...)
		s = &sentry{at: h, life: h.lives, queries: map[string]openQuery{}}
		s.ctx, s.dismiss = context.WithCancel(c.running)
		c.sentries[names] = s
	}
	for _, path := range c.tablePaths() {
		// Reads cost time, and those of single nodes are many and alike.
		if own, exists := s.at.ownCopy(path); exists && (!strings.Contains(path, "/node/") || c.rng.IntN(4) == 0) {
			c.checkIndex(s, own)
		}
	}
}

func (c *cluster) checkIndex(s *sentry, path string) {
	now := s.at.versionOf(s.ctx, path)
	if now.status == http.StatusTooManyRequests { // beside a greedy program
		return
	}
	if now.index == 0 {
		broken("requests succeed in calm weather", "%s at %s has no index: %v", path, s.at.Label, now.reply)
	}
	if q, open := s.queries[path]; open {
		if now == q.after {
			return
		}
		if now.index <= q.after.index {
			broken("a change raises the index", "%s at %s has the index %d after %d: %s",
				path, s.at.Label, now.index, q.after.index, difference(now.reply, q.after.reply))
		}
		if now.reply == q.after.reply {
			return
		}
		select {
		case <-q.returned:
			c.tally.count(checkGroup, wokenQueries)
		case <-time.After(model.ChangeTime):
			broken("a change ends a blocking query", "%s at %s: %s", path, s.at.Label, difference(now.reply, q.after.reply))
		}
	}
	q := openQuery{now, make(chan struct{})}
	s.queries[path] = q
	c.background.Go(func() {
		defer close(q.returned)
		s.at.versionOf(s.ctx, fmt.Sprint(path, "&wait=10m&index=", now.index))
	})
}

// difference shows two replies where they begin to differ.
func difference(a, b reply) string {
	at := 0
	for at < min(len(a.body), len(b.body)) && a.body[at] == b.body[at] {
		at++
	}
	at = max(0, at-100)
	return fmt.Sprintf("%d ...%.300s against %d ...%.300s", a.status, a.body[at:], b.status, b.body[at:])
}

// Package autojoin resolves the cloud queries of retry_join, such as "provider=aws tag_key=...", to addresses.
package autojoin

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"muster/cmd/internal/config"
	"muster/probes/child"
)

const (
	// cacheTime limits the query rate, because cloud APIs are rate-limited.
	cacheTime = 30 * time.Second
	// queryTimeout limits one run of the helper.
	queryTimeout = 30 * time.Second
	// maxOutput limits the helper's output, in bytes.
	maxOutput = 64 << 10
)

// Resolver expands join lists into addresses. It is safe for concurrent use.
type Resolver struct {
	query func(ctx context.Context, query string) ([]string, error)
	log   *slog.Logger

	mu    sync.Mutex // held during a query, so that concurrent callers share its result
	cache map[string]result
}

// result is the last answer to a query.
type result struct {
	addresses []string
	at        time.Time
}

// NewResolver returns a Resolver that runs the muster-discover helper.
func NewResolver(log *slog.Logger) *Resolver { return &Resolver{query: runHelper, log: log} }

// Addresses replaces each cloud query in list by its addresses. If a query fails, its previous result is used.
func (r *Resolver) Addresses(ctx context.Context, list []string) []string {
	var out []string
	for _, text := range list {
		if !config.IsDiscovery(text) {
			out = append(out, text)
			continue
		}
		out = append(out, r.lookup(ctx, text)...)
	}
	return out
}

func (r *Resolver) lookup(ctx context.Context, query string) []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	last, ok := r.cache[query]
	if ok && time.Since(last.at) < cacheTime {
		return last.addresses
	}
	found, err := r.query(ctx, query)
	switch {
	case ctx.Err() != nil:
		return last.addresses
	case err != nil:
		r.log.Warn("cannot query the cloud provider for agents to join", "retry_join", config.RedactJoin(query), "again_in", cacheTime, "error", err)
		found = last.addresses
	case len(found) == 0:
		r.log.Warn("the cloud lists no agents to join", "retry_join", config.RedactJoin(query), "again_in", cacheTime)
	}
	if r.cache == nil {
		r.cache = map[string]result{}
	}
	r.cache[query] = result{found, time.Now()}
	return found
}

// runHelper runs a query with the helper, which is next to this executable or in PATH.
func runHelper(ctx context.Context, query string) ([]string, error) {
	program, err := config.FindDiscover()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	var out limitedBuffer
	stderr := &child.Tail{Keep: maxOutput}
	end, err := child.Run(ctx, child.Command{Args: []string{program, "addrs", query}, Stdout: &out, Stderr: stderr})
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s: %w", config.DiscoverProgram, err)
	case !end.Success():
		lines := strings.Split(strings.TrimSpace(stderr.String()), "\n")
		return nil, fmt.Errorf("%s: %s", config.DiscoverProgram, cmp.Or(lines[len(lines)-1], end.String()))
	}
	return strings.Fields(out.buf.String()), nil
}

// limitedBuffer keeps the first maxOutput bytes. It does not embed the buffer, whose ReadFrom would bypass the limit.
type limitedBuffer struct{ buf bytes.Buffer }

// Write implements io.Writer.
func (b *limitedBuffer) Write(p []byte) (int, error) {
	if free := maxOutput - b.buf.Len(); free > 0 {
		b.buf.Write(p[:min(free, len(p))])
	}
	return len(p), nil
}

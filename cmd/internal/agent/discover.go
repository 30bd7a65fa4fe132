package agent

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"muster/cmd/internal/config"
	"muster/probes/child"
)

const (
	// helperName is the program that queries cloud providers. It is cmd/discover of hashicorp/go-discover, which is
	// larger than the agent; see contrib/package/build.sh.
	discoverer = "muster-discover"
	// cacheTime limits the query rate, because cloud APIs are rate-limited.
	discoverEvery = 30 * time.Second
	// queryTimeout limits one run of the helper.
	discoverTime = 30 * time.Second
	// maxOutput limits the helper's output, in bytes.
	maxDiscovered = 64 << 10
)

// Resolver expands join lists into addresses. It is safe for concurrent use.
type discovery struct {
	ask func(ctx context.Context, query string) ([]string, error)
	log *slog.Logger

	mu    sync.Mutex // held during a query, so that concurrent callers share its result
	known map[string]discovered
}

// result is the last answer to a query.
type discovered struct {
	addresses []string
	asked     time.Time
}

// Addresses replaces each cloud query in list by its addresses. If a query fails, its previous result is used.
func (d *discovery) addresses(ctx context.Context, list []string) []string {
	var out []string
	for _, text := range list {
		if !config.IsDiscovery(text) {
			out = append(out, text)
			continue
		}
		out = append(out, d.cloud(ctx, text)...)
	}
	return out
}

func (d *discovery) cloud(ctx context.Context, query string) []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	last, ok := d.known[query]
	if ok && time.Since(last.asked) < discoverEvery {
		return last.addresses
	}
	found, err := d.ask(ctx, query)
	switch {
	case ctx.Err() != nil:
		return last.addresses
	case err != nil:
		d.log.Warn("cannot ask the cloud which agents to join", "retry_join", config.ShownJoin(query), "again_in", discoverEvery, "error", err)
		found = last.addresses
	case len(found) == 0:
		d.log.Warn("the cloud lists no agents to join", "retry_join", config.ShownJoin(query), "again_in", discoverEvery)
	}
	if d.known == nil {
		d.known = map[string]discovered{}
	}
	d.known[query] = discovered{found, time.Now()}
	return found
}

// runHelper runs a query with the helper, which is next to this executable or in PATH.
func askCloud(ctx context.Context, query string) ([]string, error) {
	program, err := findDiscoverer()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, discoverTime)
	defer cancel()
	var out limitedBuffer
	trouble := &child.Tail{Keep: maxDiscovered}
	end, err := child.Run(ctx, child.Command{Args: []string{program, "addrs", query}, Stdout: &out, Stderr: trouble})
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s: %w", discoverer, err)
	case !end.Success():
		lines := strings.Split(strings.TrimSpace(trouble.String()), "\n")
		return nil, fmt.Errorf("%s: %s", discoverer, cmp.Or(lines[len(lines)-1], end.String()))
	}
	return strings.Fields(out.String()), nil
}

func findDiscoverer() (string, error) {
	if self, err := os.Executable(); err == nil {
		beside := filepath.Join(filepath.Dir(self), discoverer)
		if _, err := os.Stat(beside); !errors.Is(err, fs.ErrNotExist) {
			return beside, err
		}
	}
	program, err := exec.LookPath(discoverer)
	if err != nil {
		return "", fmt.Errorf("%s, which asks clouds, is neither beside muster nor in PATH: it comes with the packages", discoverer)
	}
	return program, nil
}

// limitedBuffer keeps the first maxOutput bytes.
type limitedBuffer struct{ bytes.Buffer }

// Write implements io.Writer.
func (b *limitedBuffer) Write(p []byte) (int, error) {
	if room := maxDiscovered - b.Len(); room > 0 {
		b.Buffer.Write(p[:min(room, len(p))])
	}
	return len(p), nil
}

//go:build linux

package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// profilePeriod is the length of muster's CPU profile.
const profilePeriod = 3 * time.Second

// categories group the functions of a profile by name prefix. The first match wins.
var categories = []struct {
	name     string
	prefixes []string
}{
	{"kernel", []string{"internal/runtime/syscall", "syscall.", "runtime.futex", "runtime.epoll", "runtime.usleep"}},
	{"TLS", []string{"crypto/", "vendor/golang.org/x/crypto"}},
	{"HTTP", []string{"net/http", "vendor/golang.org/x/net", "golang.org/x/net", "mime", "net/url", "net/textproto", "encoding/base64"}},
	{"answers", []string{"muster/", "github.com/miekg/dns", "hash/maphash"}},
	{"sockets", []string{"net.", "internal/poll", "bufio.", "bytes."}},
	{"scheduler, memory", []string{""}},
}

// profile loads muster once more and returns its CPU time by category.
func profile(ctx context.Context, o options, w *workload, s *server, file string) (string, error) {
	if err := w.renew(file); err != nil {
		return "", err
	}
	loaded := make(chan error, 1)
	go func() {
		_, err := runDnsperf(ctx, s, file, profilePeriod+2*time.Second, w.mode, w.flags...)
		loaded <- err
	}()
	path := filepath.Join(o.dir, w.name+".profile")
	err := fetchProfile(ctx, s, path)
	if e := <-loaded; err == nil {
		err = e
	}
	if err != nil {
		return "", fmt.Errorf("profile of muster: %w", err)
	}
	out, err := exec.CommandContext(ctx, "go", "tool", "pprof", "-top", "-nodecount=100000", "-nodefraction=0", path).Output()
	if err != nil {
		return "", fmt.Errorf("go tool pprof: %w", err)
	}
	return shares(string(out)), nil
}

func fetchProfile(ctx context.Context, s *server, path string) error {
	url := fmt.Sprintf("http://%s/debug/pprof/profile?seconds=%.0f", net.JoinHostPort("127.0.0.1", strconv.Itoa(s.http)), profilePeriod.Seconds())
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %.200s", resp.Status, body)
	}
	return os.WriteFile(path, body, 0o600)
}

// shares sums the output of "pprof -top" by category. Its columns are flat, flat%, sum%, cum, cum% and the function.
func shares(top string) string {
	found := map[string]float64{}
	for line := range strings.Lines(top) {
		f := strings.Fields(line)
		if len(f) < 6 {
			continue
		}
		share, err := strconv.ParseFloat(strings.TrimSuffix(f[1], "%"), 64)
		if err != nil || !strings.HasSuffix(f[1], "%") {
			continue
		}
		i := slices.IndexFunc(categories, func(p struct {
			name     string
			prefixes []string
		}) bool {
			return slices.ContainsFunc(p.prefixes, func(prefix string) bool { return strings.HasPrefix(f[5], prefix) })
		})
		found[categories[i].name] += share
	}
	var out []string
	for _, p := range categories {
		out = append(out, fmt.Sprintf("%s %.0f%%", p.name, found[p.name]))
	}
	return strings.Join(out, ", ")
}

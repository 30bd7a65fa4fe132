package listeners

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog/pkg/sockets"
	"muster/cmd/internal/config"
)

// world is an agent and its host, on which the bridge 172.17.0.1 may exist.
type world struct {
	announces bool // the host reports changes

	mu          sync.Mutex
	cfg         config.Config
	hasBridge   bool
	changed     func()
	looks       int
	evaluations int
	log         strings.Builder
}

const bridge = "172.17.0.1"

func (w *world) Config() *config.Config { return &w.cfg }

func (w *world) EvaluateTemplates() (err error) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.evaluations++
	w.cfg, err = w.cfg.WithCurrentAddrs()
	return err
}

func (w *world) Listen() []sockets.Status {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.looks++
	var all []sockets.Status
	for _, address := range w.cfg.DNSListen() {
		s := sockets.Status{Protocol: "dns", Address: address}
		if strings.HasPrefix(address, bridge) && !w.hasBridge {
			s.Err = sockets.ErrAbsent
		}
		all = append(all, s)
	}

	return all
}

func (w *world) Prefixes() ([]netip.Prefix, error) {
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.hasBridge {
		return []netip.Prefix{netip.MustParsePrefix(bridge + "/16")}, nil
	}
	return nil, nil
}

func (w *world) Watch(ctx context.Context, changed func()) error {
	if !w.announces {
		return errors.ErrUnsupported
	}

	w.mu.Lock()
	w.changed = changed
	w.mu.Unlock()

	changed()
	<-ctx.Done()
	return ctx.Err()
}

func (w *world) setBridge(exists bool) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.hasBridge = exists
	if w.changed != nil {
		w.changed()
	}
}

// run runs a Keeper for addresses.dns while script runs. {{ Bridge }} gives the address of the bridge.
func (w *world) run(t *testing.T, addresses string, script func(*Keeper)) {
	evaluate := func(template string) (string, error) {
		if w.hasBridge {
			return strings.ReplaceAll(template, "{{ Bridge }}", bridge), nil
		}
		return strings.ReplaceAll(template, "{{ Bridge }}", ""), nil
	}

	var err error
	w.cfg, err = config.Load(config.LoadOptions{Dev: true, Flags: map[string]any{"client_addr": addresses, "ports.http": -1}, Template: evaluate})
	if err != nil {
		t.Fatal(err)
	}

	k := NewKeeper(w, w, slog.New(slog.NewTextHandler(&w.log, nil)))
	k.Look()

	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { k.Run(ctx) })
	defer running.Wait()
	defer cancel()

	script(k)
}

func TestKeeperFollowsABridge(t *testing.T) {
	for name, c := range map[string]struct {
		addresses, missing string
		announces          bool
		within             time.Duration
	}{
		"an address":             {"127.0.0.1 " + bridge, "dns 172.17.0.1:8600", true, 2 * minPause},
		"a template":             {"127.0.0.1 {{ Bridge }}", "client_addr {{ Bridge }}", true, 2 * minPause},
		"an address, by polling": {bridge, "dns 172.17.0.1:8600", false, 2 * pollInterval},
		"a template, by polling": {"{{ Bridge }}", "client_addr {{ Bridge }}", false, 2 * pollInterval},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := &world{announces: c.announces}
				w.run(t, c.addresses, func(k *Keeper) {
					for _, exists := range []bool{false, true, false, true} {
						w.setBridge(exists)
						time.Sleep(c.within)

						missing := k.Missing()
						if _, named := missing[c.missing]; named == exists || len(missing) > 1 {
							t.Errorf("the bridge exists: %v, and missing are %v", exists, missing)
						}
						time.Sleep(time.Minute)
					}
				})

				log := w.log.String()
				if strings.Count(log, "not listening yet") != 2 || strings.Count(log, "msg=listening") != 2 {
					t.Errorf("the log should have each of two losses and two returns once:\n%s", log)
				}
			})
		})
	}
}

func TestIdleKeeperIsCheap(t *testing.T) {
	for name, c := range map[string]struct {
		addresses          string
		announces          bool
		looks, evaluations int // at most, in ten minutes
	}{
		"loopback":                {"127.0.0.1", true, 1, 0},
		"an address that is late": {bridge, true, 22, 0},
		"a template, by polling":  {"{{ Bridge }}", false, 601, 21},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := &world{announces: c.announces}
				w.run(t, c.addresses, func(*Keeper) { time.Sleep(10 * time.Minute) })

				if w.looks > c.looks || w.evaluations > c.evaluations {
					t.Errorf("%d looks and %d evaluations, want at most %d and %d", w.looks, w.evaluations, c.looks, c.evaluations)
				}
			})
		})
	}
}

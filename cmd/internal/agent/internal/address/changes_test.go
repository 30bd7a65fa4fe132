package address

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog/pkg/wait"
	"muster/cmd/internal/config"
	"muster/cmd/internal/hostaddr"
)

// announcingHost announces each change of its script shortly before the look that finds it.
type announcingHost struct {
	scriptedHost

	breaksAt int // the look before which the watch fails; 0: never
	listings int
}

func (h *announcingHost) Addrs() (hostaddr.Addrs, error) {
	h.listings++
	return h.scriptedHost.Addrs()
}

func (h *announcingHost) Watch(ctx context.Context, changed func()) error {
	changed()

	for look := int(time.Since(h.began)/interval) + 1; look < len(h.looks); look++ {
		before := h.began.Add(time.Duration(look)*interval - interval/10)
		if err := wait.Sleep(ctx, time.Until(before)); err != nil {
			return err
		}

		if look == h.breaksAt {
			return errors.New("netlink fails")
		}
		if h.looks[look] != h.looks[look-1] {
			changed()
		}
	}

	<-ctx.Done()
	return ctx.Err()
}

func TestAddressesAreListedOnlyAfterAChange(t *testing.T) {
	const atTheStart = 2 // the first look, and one after the watch has begun

	for _, tc := range []struct {
		name     string
		looks    []string
		breaksAt int
		want     int
	}{
		{"nothing changes", slices.Repeat([]string{old}, 50), 0, atTheStart},
		{"for minutes", slices.Repeat([]string{old}, 150), 0, atTheStart + 2},
		{"a bridge comes and goes", []string{old, old, old, old + bridge, old + bridge, old, old, old}, 0, atTheStart + 2},
		{"the watch fails before the last ten looks", slices.Repeat([]string{old}, 50), 40, atTheStart + 10},
	} {
		synctest.Test(t, func(t *testing.T) {
			script := scriptedHost{time.Now(), tc.looks}
			o := config.LoadOptions{Host: script, Flags: map[string]any{"data_dir": t.TempDir(), "node_name": "n1", "bind_addr": "10.0.0.5"}}
			running, err := o.Load(config.ReadFiles(nil))
			if err != nil {
				t.Fatal(err)
			}

			host := &announcingHost{scriptedHost: script, breaksAt: tc.breaksAt}
			w := Watcher{Running: &running, Host: host, Agent: fakeAgent{new([]string)}, Logger: slog.New(slog.DiscardHandler)}
			ctx, cancel := context.WithTimeout(t.Context(), time.Duration(len(tc.looks))*interval-interval/2)
			defer cancel()
			w.Run(ctx)

			if host.listings != tc.want {
				t.Errorf("%s: %d listings, want %d", tc.name, host.listings, tc.want)
			}
		})
	}
}

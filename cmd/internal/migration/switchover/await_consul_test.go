//go:build unix

package switchover

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	"muster/catalog/client"
)

func TestHowLongAReturnWaitsForConsul(t *testing.T) {
	for _, c := range []struct {
		name     string
		services int
		pids     []string // of a Consul whose port is closed, for ten seconds each; the last one stays
		want     time.Duration
	}{
		{"a small agent hangs", 1, []string{"7"}, 30 * time.Second},
		{"a large agent may still be loading", 3000, []string{"7"}, 330 * time.Second},
		{"systemd must not end the return", 100_000, []string{"7"}, 6 * time.Minute},
		{"a large agent does not start", 3000, []string{"0"}, 30 * time.Second},
		{"a large agent exits after ten seconds", 3000, []string{"7", "8"}, 40 * time.Second},
		{"a large agent answers, but has no leader", 3000, nil, 30 * time.Second},
	} {
		onFakeHost(t, c.name, func(t *testing.T, h *fakeHost) {
			rec := &record{Unit: consulUnit}
			rec.Before.Services = map[string]service{}
			for n := range c.services {
				rec.Before.Services[fmt.Sprint(n)] = service{}
			}

			began := time.Now()
			refuse := func(context.Context, *net.Dialer, string, string) (net.Conn, error) {
				h.properties[consulUnit] = "MainPID=" + c.pids[min(int(time.Since(began)/(10*time.Second)), len(c.pids)-1)]
				return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
			}

			h.consulLeader = ""
			consul, err := h.Connect(standardAddr, consulUnit, "")
			if c.pids != nil {
				consul, err = client.New(client.Config{Dial: refuse})
			}
			h.must(err)

			err = (&Switch{System: h, Out: io.Discard}).awaitConsul(t.Context(), consul, rec, registrations{})

			if took := time.Since(began).Truncate(time.Second); took != c.want || !errors.Is(err, errNoConsul) {
				t.Errorf("the wait has ended after %v with %v, want it to give up after %v", took, err, c.want)
			}
		})
	}
}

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
		isClosed bool // otherwise it answers, but has no leader
		want     time.Duration
	}{
		{"a small agent does not start", 1, true, 30 * time.Second},
		{"a large agent may still be loading", 3000, true, 330 * time.Second},
		{"systemd must not end the return", 100_000, true, 6 * time.Minute},
		{"a large agent has no leader", 3000, false, 30 * time.Second},
	} {
		onFakeHost(t, c.name, func(t *testing.T, h *fakeHost) {
			rec := &record{}
			rec.Before.Services = map[string]service{}
			for n := range c.services {
				rec.Before.Services[fmt.Sprint(n)] = service{}
			}

			h.consulLeader = ""
			consul, err := h.Connect(standardAddr, consulUnit, "")
			if c.isClosed {
				consul, err = client.New(client.Config{Dial: refuseConnection})
			}
			h.must(err)

			began := time.Now()
			err = (&Switch{Out: io.Discard}).awaitConsul(t.Context(), consul, rec, registrations{})

			if took := time.Since(began).Truncate(time.Second); took != c.want || !errors.Is(err, errNoConsul) {
				t.Errorf("the wait has ended after %v with %v, want it to give up after %v", took, err, c.want)
			}
		})
	}
}

func refuseConnection(context.Context, *net.Dialer, string, string) (net.Conn, error) {
	return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
}

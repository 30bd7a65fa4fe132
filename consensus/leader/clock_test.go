package leader

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/consensus"
	"muster/consensus/rpc"
)

// A leader whose clock is a year ahead must not revoke a key that resolvers trust.
func TestCommonTime(t *testing.T) {
	const year = 365 * 24 * time.Hour
	for _, c := range []struct {
		name   string
		others []time.Duration // how far each clock is ahead of the leader's; 1 means that the server is silent
		want   time.Duration
		known  bool
	}{
		{"one server", nil, 0, true},
		{"all agree", []time.Duration{0, 0}, 0, true},
		{"the leader is ahead", []time.Duration{-year, -year}, -year, true},
		{"another server is ahead", []time.Duration{year, 0}, 0, true},
		{"one of two is ahead", []time.Duration{-year}, -year, true},
		{"one is silent", []time.Duration{-year, 1}, -year, true},
		{"most are silent", []time.Duration{1, 1}, 0, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				servers := []consensus.Server{{ID: "l"}}
				says := map[string]time.Duration{}
				for i, off := range c.others {
					id := string(rune('a' + i))
					servers, says[id] = append(servers, consensus.Server{ID: id, Address: id}), off
				}
				k := &healthMonitor{
					self: "l", own: func() rpc.ServerStatus { return rpc.ServerStatus{} }, autopilot: catalog.DefaultAutopilot,
					servers: func() []consensus.Server { return servers },
					ask: func(_ context.Context, address string) (rpc.ServerStatus, error) {
						if says[address] == 1 {
							return rpc.ServerStatus{}, errors.New("connection refused")
						}
						return rpc.ServerStatus{Clock: time.Now().Add(says[address]).UnixMilli()}, nil
					},
				}
				if _, known := k.commonTime(); known != (len(servers) == 1) {
					t.Error("the time is known before anybody was asked")
				}
				k.set(k.round(t.Context()))
				now, known := k.commonTime()
				if off := time.Until(now) - c.want; off.Abs() > time.Second || known != c.known {
					t.Errorf("off by %v, known %v", off, known)
				}
			})
		})
	}
}

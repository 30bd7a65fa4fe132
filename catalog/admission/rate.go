package admission

import (
	"context"
	"log/slog"
	"math"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"muster/catalog/pkg/throttle"
)

// RateConfig holds the keys below limits.request_limits, with Consul's meaning.
type RateConfig struct {
	Mode string `key:"mode"`
	// Reads and Writes are requests per second. A negative one has no limit.
	Reads  float64 `key:"read_rate"`
	Writes float64 `key:"write_rate"`
}

// The modes.
const (
	Disabled   = "disabled"
	Permissive = "permissive" // logs what it would refuse
	Enforcing  = "enforcing"
)

// Rates limits how many requests of programs a server takes. The zero value has no limits.
type Rates struct {
	Logger *slog.Logger

	limits atomic.Pointer[rateLimits] // nil: disabled
	logged throttle.Log
}

type rateLimits struct {
	RateConfig
	reads, writes *rate.Limiter
}

const (
	// burstSeconds is how long a rate's unused requests are saved up.
	burstSeconds = 10
	// ratePatience is how long a request waits for its turn.
	ratePatience = time.Second
)

// Set changes the limits.
func (r *Rates) Set(c RateConfig) {
	limiter := func(perSecond float64) *rate.Limiter {
		if perSecond < 0 {
			return rate.NewLimiter(rate.Inf, 0)
		}
		return rate.NewLimiter(rate.Limit(perSecond), int(math.Ceil(min(perSecond*burstSeconds, math.MaxInt32))))
	}
	if now := r.limits.Load(); c.Mode != Permissive && c.Mode != Enforcing {
		r.limits.Store(nil)
	} else if now == nil || now.RateConfig != c {
		r.limits.Store(&rateLimits{c, limiter(c.Reads), limiter(c.Writes)})
	}
}

// Read waits for a read's turn. The error is Busy.
func (r *Rates) Read(ctx context.Context, who Caller) error {
	if l := r.limits.Load(); l != nil {
		return r.take(ctx, who, l.Mode, l.reads, "read_rate")
	}
	return nil
}

// Write is like Read.
func (r *Rates) Write(ctx context.Context, who Caller) error {
	if l := r.limits.Load(); l != nil {
		return r.take(ctx, who, l.Mode, l.writes, "write_rate")
	}
	return nil
}

func (r *Rates) take(ctx context.Context, who Caller, mode string, l *rate.Limiter, key string) error {
	ctx, cancel := context.WithTimeout(ctx, ratePatience)
	defer cancel()
	if mode == Permissive && l.Allow() || mode == Enforcing && l.Wait(ctx) == nil {
		return nil
	}
	if suppressed, due := r.logged.AllowKey(key); due {
		r.Logger.Warn("requests exceed limits.request_limits", "limit", key, "mode", mode, "accessor", who.Accessor, "address", who.Address, "agent", who.Agent, "unlogged_before", suppressed)
	}
	if mode == Permissive {
		return nil
	}
	return busy("rate limit exceeded: the server is at limits.request_limits." + key)
}

//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// consulEvery is the time between two queries to an agent of Consul. Its servers answer each of them, so a shorter time
// would slow them down.
const consulEvery = 50 * time.Millisecond

// peer is Consul's result for the kind "plain", in milliseconds.
type peer struct {
	Version  string  `json:"version"`
	DeathP50 float64 `json:"death_p50"`
	DeathP99 float64 `json:"death_p99"`
}

// measureConsul kills each instance once, in a cluster of Consul with default settings.
func measureConsul(ctx context.Context, o options) (*peer, error) {
	version := exec.CommandContext(ctx, o.consul, "version")
	out, err := version.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", version, err)
	}
	p := &peer{}
	p.Version, _, _ = strings.Cut(string(out), "\n")
	o.dir = filepath.Join(o.dir, "consul")
	o.every = consulEvery
	err = withCluster(ctx, o.consul, o, func(b *bench) (err error) {
		s, err := b.open(ctx, "plain")
		defer func() { err = errors.Join(err, s.close(context.WithoutCancel(ctx))) }()
		if err != nil {
			return err
		}
		var delays []time.Duration
		for i := range instances {
			died, gone, err := s.kill(ctx, i)
			if err != nil {
				return err
			}
			delays = append(delays, gone.Sub(died))
		}
		p.DeathP50, p.DeathP99 = percentiles(delays)
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", p.Version, err)
	}
	return p, nil
}

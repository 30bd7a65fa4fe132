//go:build unix

package rpc

import (
	"fmt"
	"sync"
	"testing"

	"muster/catalog"
	"muster/catalog/pkg/sockets"
	"muster/contrib/testkit/testscale"
)

// BenchmarkCall asks a leader for its read index over loopback, as a short call and by HTTP/2. Both ways pass the same
// handlers, and the leader has no raft. A figure is the CPU time of both sides for one call.
func BenchmarkCall(b *testing.B) {
	const calls = 6400

	for _, callers := range []int{1, 16} {
		for _, way := range []string{"short", "http2"} {
			b.Run(fmt.Sprintf("callers=%d/%s", callers, way), func(b *testing.B) {
				c := newClusterOn(b, sockets.System{}, 1)
				f := c.agent(nil)
				q := query{path: pathIndex, params: indexParams(catalog.Default), short: way == "short"}

				repeat := func(times int) {
					for range times {
						r, _, err := f.call(b.Context(), c.nodes[0].addr, q)
						if err != nil || r.Effect != effectFinal {
							b.Errorf("reply %+v, error %v", r, err)
							return
						}
					}
				}
				repeat(1) // opens the connection

				testscale.MeasureEach(b, calls, "call", func() {
					var running sync.WaitGroup
					for range callers {
						running.Go(func() { repeat(calls / callers) })
					}
					running.Wait()
				})
			})
		}
	}
}

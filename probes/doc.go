// Package probes runs health checks. [Runner] keeps one goroutine per check and reports each status to its caller.
//
// Periodic kinds (HTTP, TCP, script and others) are plain functions from a definition to a [Result], listed in one
// table. A pure state machine applies thresholds and flap damping to consecutive results. TTL checks react to
// heartbeats, and alias checks to changes of the catalog.
//
// A check is also probed between intervals when its target's listening socket closes or opens, a held connection ends,
// or a watched process exits. Such an event only triggers a probe. It never changes the status by itself.
package probes

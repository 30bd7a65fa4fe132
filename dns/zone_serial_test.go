package dns_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
	"muster/catalog/state"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// drawOwnCheck draws the check of an instance. A late one may lack its cause, as that of an agent of 0.5.0 does.
func drawOwnCheck(t *rapid.T) *catalog.Check {
	c := &catalog.Check{ID: "own", ServiceID: "i", Status: drawStatus(t)}
	if rapid.Bool().Draw(t, "late") {
		c.Condition = health.Late
		c.LateCause = rapid.SampledFrom([]catalog.LateCause{catalog.Flaky, catalog.Slow, ""}).Draw(t, "cause")
	}
	return c
}

// drawHealthChange draws a change of one small service, with all that makes its instances depend on each other.
func drawHealthChange(t *rapid.T, s *state.Snapshot) command.Command {
	n := rapid.IntRange(1, 3).Draw(t, "node")
	r := &command.Register{Node: catalog.Node{Name: fmt.Sprint("n", n), Address: fmt.Sprint("10.0.0.", n)}}
	transitions, _ := s.Transitions()
	switch rapid.IntRange(0, 11).Draw(t, "kind") {
	case 0, 1, 2:
		r.Instance = &catalog.Instance{
			ID: "i", Name: rapid.SampledFrom([]string{"web", "web", "web", "db"}).Draw(t, "service"), Port: 80, Weights: catalog.Weights{Passing: 2, Warning: 1},
			Address: rapid.SampledFrom([]string{"", "10.1.0.1", "fd00::1"}).Draw(t, "address"),
			Tags:    rapid.SampledFrom([][]string{nil, {"primary"}}).Draw(t, "tags"),
			Guard: rapid.SampledFrom([]*catalog.Guard{
				nil, nil, {WhenAllCritical: catalog.AnswerAll}, {WhenAllCritical: catalog.AnswerLastPassing}, {BrakePercent: 50, SlowStart: time.Second},
			}).Draw(t, "guard"),
		}
		fallthrough
	case 3, 4, 5:
		r.Checks = []*catalog.Check{drawOwnCheck(t)}
	case 6, 7:
		is := rapid.SampledFrom([]catalog.Condition{health.Alive, health.Announcing, health.LostLock, health.Unheard, health.Dead}).Draw(t, "condition")
		r.Checks = []*catalog.Check{health.NodeCheck(r.Node.Name, is)}
	case 8:
		r.Checks = []*catalog.Check{{ID: catalog.NodeMaintenance, Status: catalog.Critical}}
	case 9:
		return rapid.SampledFrom([]command.Command{
			&command.Deregister{Node: r.Node.Name, CheckID: catalog.NodeMaintenance}, &command.Deregister{Node: r.Node.Name, ServiceID: "i"}, &command.LiftBrake{Service: "web"},
		}).Draw(t, "command")
	case 10:
		if len(transitions) > 0 {
			of := rapid.SampledFrom(transitions).Draw(t, "transition")
			return &command.AdvanceTransitions{Transitions: []command.TransitionRef{{Node: of.Node, ID: of.ID, Index: of.Index, Step: of.Step + 5}}}
		}
	default:
		return drawChange(t)
	}
	return r
}

// Whenever an exported zone changes, its serial moves, and the incremental transfer has the change.
func TestSerialFollowsTheZone(t *testing.T) {
	dnstest.Slow(t)
	rapid.Check(t, func(rt *rapid.T) {
		cfg := resolve.DefaultConfig()
		cfg.OnlyPassing = rapid.Bool().Draw(rt, "only_passing")
		exporter, err := resolve.NewZoneExporter(cfg)
		if err != nil {
			rt.Fatal(err)
		}
		s, zone := state.New(), exporter.Zone("consul.")
		dnstest.Apply(t, s, &command.SetLevel{Level: catalog.Level}, &command.SetZone{Settings: cfg.ZoneSettings()})
		s.ZoneJournal().Keep(2)
		records := func() []string { return slices.Sorted(maps.Keys(zoneOf(t, zone, s.Snapshot()))) }
		was := records()
		for range 60 {
			serial, _ := s.Snapshot().ZoneSerial()
			_, _ = s.Apply(s.Applied()+1, drawHealthChange(rt, s.Snapshot())) // some commands are invalid
			is := records()
			if slices.Equal(was, is) {
				continue
			}
			steps, _ := s.ZoneJournal().Since(serial)
			if now, _ := s.Snapshot().ZoneSerial(); now == serial {
				rt.Fatalf("the serial stays, and the zone goes from\n%q to\n%q", was, is)
			}
			compareWithDifference(t, rt, zone, steps, s.Snapshot())
			was = is
		}
	})
}

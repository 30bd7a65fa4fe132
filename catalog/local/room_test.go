package local

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
)

// withFullRoom runs f with the passing instance "a" of web, which has the check "c". An instance on another node has
// filled both the room of web and the room for its outputs.
func withFullRoom(t *testing.T, f func(b *fixture)) {
	flood := &command.Register{
		Node:     catalog.Node{Name: "other", Address: "10.0.0.2"},
		Instance: &catalog.Instance{ID: "flood", Name: "web", Tags: []string{strings.Repeat("t", 10_000)}},
	}
	for n := range 20 {
		check := &catalog.Check{ID: fmt.Sprint(n), ServiceID: "flood", Status: catalog.Passing, Output: strings.Repeat("x", 4000)}
		flood.Checks = append(flood.Checks, check)
	}

	inBubble(t, nil, func(b *fixture) {
		b.commit(t, &command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}}, flood, &command.SetRoom{Bytes: 100_000})
		must(t, b.store.Register(svc("a", ttl("c")), false))
		b.report(t, "c", catalog.Passing)
		b.want(t, "c", catalog.Passing)
		f(b)
	})
}

func (b *fixture) commit(t *testing.T, commands ...command.Command) {
	t.Helper()
	for _, c := range commands {
		_, err := b.Apply(t.Context(), c)
		must(t, err)
	}
}

// large returns a service whose tags exceed its share of the node.
func large(id string, checks ...catalog.CheckDefinition) catalog.ServiceDefinition {
	def := svc(id, checks...)
	def.Tags = []string{strings.Repeat("t", 10_000)}
	return def
}

func (b *fixture) staysQuiet(t *testing.T) {
	t.Helper()
	before := b.applied()
	pause(10 * time.Minute)
	if writes := b.applied() - before; writes > 0 {
		t.Errorf("%d writes went through raft in ten idle minutes", writes)
	}
}

func TestHealthArrivesWhileAnUpdateHasNoRoom(t *testing.T) {
	withFullRoom(t, func(b *fixture) {
		must(t, b.store.Register(large("a", ttl("c")), false))

		for _, status := range []catalog.Status{catalog.Critical, catalog.Passing} {
			b.report(t, "c", status)
			b.want(t, "c", status)
		}

		must(t, b.store.SetMaintenance("a", true, strings.Repeat("why ", 500), time.Hour))
		pause(soon)
		b.want(t, maintenanceID("a"), catalog.Critical)
		b.staysQuiet(t)

		must(t, b.store.SetMaintenance("a", false, "", 0))
		pause(soon)
		b.want(t, maintenanceID("a"), "")

		must(t, b.store.Deregister("a"))
		pause(soon)
		b.want(t, "c", "")
	})
}

func TestRefusedInstanceWaitsForRoomWithoutWrites(t *testing.T) {
	withFullRoom(t, func(b *fixture) {
		must(t, b.store.Register(large("b", ttl("d")), false))
		pause(soon)
		b.staysQuiet(t)

		got := b.syncer.Refusals()
		if len(got) != 1 || !got[0].NoRoom || got[0].ServiceID != "b" || strings.Count(b.lines(), "refused for its size") != 1 {
			t.Errorf("the refusals are %+v, want one of b that is logged once: %s", got, b.lines())
		}

		b.commit(t, &command.Deregister{Node: "other"})
		pause(deniedPause + soon)
		b.want(t, "d", catalog.Critical)
		if got := b.syncer.Refusals(); len(got) > 0 {
			t.Errorf("the refusals are still %+v", got)
		}
	})
}

func TestFailingCheckWithoutRoomRemovesItsInstance(t *testing.T) {
	withFullRoom(t, func(b *fixture) {
		wordy := ttl("d")
		wordy.Notes = strings.Repeat("n", 20_000)
		must(t, b.store.Register(svc("a", ttl("c"), wordy), false))

		b.report(t, "d", catalog.Critical)
		pause(time.Minute)

		if b.state.Snapshot().Instance("n1", "a") != nil {
			t.Error("the catalog still has the instance, and nothing there says that it fails")
		}
	})
}

func TestCutOutputIsNotSentAgain(t *testing.T) {
	withFullRoom(t, func(b *fixture) {
		output := strings.Repeat("x", 4000)
		must(t, b.store.Report("c", health.Result{Status: catalog.Warning, Output: output, Seen: time.Now()}))
		pause(soon)

		if got := b.state.Snapshot().Check("n1", "c"); got.Status != catalog.Warning || got.Output != catalog.CutText(output) {
			t.Errorf("the check is %s with %d bytes of output, want a warning that is cut", got.Status, len(got.Output))
		}
		b.staysQuiet(t)
	})
}

package state

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/enrolment"
)

// describeDatacenters formats a list of datacenters.
func describeDatacenters(d *catalog.Datacenters) string {
	if d == nil {
		return "never set"
	}
	var out []string
	for _, k := range d.Known {
		out = append(out, k.Name)
	}
	for _, s := range d.Stopped {
		out = append(out, "-"+s.Datacenter+" "+s.Reason)
	}
	return strings.Join(out, ", ")
}

func TestDatacenters(t *testing.T) {
	know := func(index uint64, names ...string) *command.SetDatacenters {
		c := &command.SetDatacenters{Index: index}
		for i, n := range names {
			c.Known = append(c.Known, catalog.Datacenter{Name: n, Servers: []string{"s1." + n}, RTT: time.Duration(i+1) * time.Millisecond, Lineage: catalog.Lineage{byte(i)}})
		}
		return c
	}
	many := make([]string, catalog.MaxDatacenters+1)
	for i := range many {
		many[i] = fmt.Sprint("dc", i)
	}
	s := New()
	for i, tt := range []struct {
		command command.Command
		ok      bool
		fails   catalog.Code
		want    string
	}{
		{&command.SetFailover{Datacenter: "us", Stopped: true}, false, catalog.Unavailable, "never set"},
		{know(7, "us"), false, "", "never set"},
		{know(0, "us", "ap"), true, "", "us, ap"},
		{know(0, "ap"), false, "", "us, ap"},
		{&command.SetFailover{Datacenter: "US", Stopped: true, Reason: "new disks"}, true, "", "us, ap, -us new disks"},
		{&command.SetFailover{Datacenter: "us", Stopped: true, Reason: "more disks"}, true, "", "us, ap, -us more disks"},
		{&command.SetFailover{Datacenter: "home", Stopped: true}, true, "", "us, ap, -us more disks, -home "},
		{&command.SetFailover{Datacenter: "a.b"}, false, catalog.Invalid, "us, ap, -us more disks, -home "},
		{&command.SetFailover{Datacenter: "us", Stopped: true, Reason: "a\nb"}, false, catalog.Invalid, "us, ap, -us more disks, -home "},
		{know(7, "ap", "us"), true, "", "ap, us, -us more disks, -home "},
		{know(10, many...), false, catalog.TooLarge, "ap, us, -us more disks, -home "},
		{know(10, "ap"), true, "", "ap, -home "},
		{&command.SetFailover{Datacenter: "home"}, true, "", "ap"},
		{know(13), true, "", ""},
	} {
		_, before := s.Snapshot().Datacenters()
		res, err := s.Apply(uint64(i+1), tt.command)
		now, queryIndex := s.Snapshot().Datacenters()
		if res.OK != tt.ok || catalog.CodeOf(err) != tt.fails || describeDatacenters(now) != tt.want {
			t.Errorf("%d: %+v: %v %v, %q, want %q", i+1, tt.command, res.OK, err, describeDatacenters(now), tt.want)
		}
		notified := false
		select {
		case <-before.Changed:
			notified = true
		default:
		}
		if notified != tt.ok || tt.ok && queryIndex.Index != uint64(i+1) {
			t.Errorf("%d: woken %v, index %d", i+1, notified, queryIndex.Index)
		}
		copied := New()
		if err := copied.Restore(bytes.NewReader(persistedBytes(t, s))); err != nil {
			t.Fatal(err)
		}
		if again, _ := copied.Snapshot().Datacenters(); describeDatacenters(again) != describeDatacenters(now) || !slices.EqualFunc(knownOf(again), knownOf(now), func(a, b catalog.Datacenter) bool { return fmt.Sprint(a) == fmt.Sprint(b) }) {
			t.Errorf("%d: restored as %+v", i+1, again)
		}
	}
}

func knownOf(d *catalog.Datacenters) []catalog.Datacenter {
	if d == nil {
		return nil
	}
	return d.Known
}

func TestRestoreKeepsTheDatacentersWithTheLinks(t *testing.T) {
	// cluster returns a state that lists some datacenters, unless there are none.
	cluster := func(names ...string) *State {
		s := New()
		apply(t, s, &command.SetLevel{Level: catalog.Level})
		if len(names) > 0 {
			list := &command.SetDatacenters{}
			for _, name := range names {
				list.Known = append(list.Known, catalog.Datacenter{Name: name, Servers: []string{"s1." + name}})
			}
			apply(t, s, list)
		}
		return s
	}

	old := cluster("us", "ap")
	apply(t, old, &command.SetFailover{Datacenter: "us", Stopped: true, Reason: "new disks"})
	saved := persistedBytes(t, old)

	for _, tc := range []struct {
		name     string
		present  *State
		enrolled bool
		want     string
	}{
		{"a new cluster waits for no datacenter, and gets the marks", cluster(), true, "-us new disks"},
		{"a linked cluster keeps its own list", cluster("us", "eu"), true, "us, eu, -us new disks"},
		{"without enrolment there are no links, so the list is the snapshot's", cluster("eu"), false, "us, ap, -us new disks"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if tc.enrolled {
				apply(t, tc.present, &command.ChangeEnrolment{SetTrust: &enrolment.Trust{Generation: 1}})
			}

			var merged bytes.Buffer
			if err := tc.present.Snapshot().CarryEnrolment(&merged, bytes.NewReader(saved), old.Applied()); err != nil {
				t.Fatal(err)
			}
			restored := New()
			if err := restored.Restore(&merged); err != nil {
				t.Fatal(err)
			}

			list, _ := restored.Snapshot().Datacenters()
			if got := describeDatacenters(list); got != tc.want {
				t.Errorf("the datacenters are %q, want %q", got, tc.want)
			}
		})
	}
}

// Followers of older releases could not read the row.
func TestDatacentersAreNotInTheFeed(t *testing.T) {
	s := New()
	apply(t, s, &command.SetDatacenters{Known: []catalog.Datacenter{{Name: "elsewhere"}}})
	var rows bytes.Buffer
	if err := s.Snapshot().PersistDiscovery(&rows); err != nil {
		t.Fatal(err)
	}
	if steps, _, _ := s.Changes().Since(0); bytes.Contains(rows.Bytes(), []byte("elsewhere")) || len(steps) > 0 {
		t.Errorf("%d steps, rows %q", len(steps), rows.Bytes())
	}
}

func TestAutopilot(t *testing.T) {
	s := New()
	was, queryIndex := s.Snapshot().Autopilot()
	if was != catalog.DefaultAutopilot() || queryIndex.Index != 1 {
		t.Errorf("at first: %+v at %d", was, queryIndex.Index)
	}
	changed := was
	changed.MinQuorum, changed.CleanupDeadServers = 3, false
	for i, step := range []struct {
		c      *command.SetAutopilot
		want   string
		quorum uint
		index  uint64
	}{
		{&command.SetAutopilot{Config: changed, CAS: true, Index: 1}, "ok false", 0, 0},
		{&command.SetAutopilot{Config: catalog.Autopilot{LastContactThreshold: -1}}, "ok false invalid autopilot: LastContactThreshold -1ns and ServerStabilizationTime 0s must not be negative", 0, 0},
		{&command.SetAutopilot{Config: changed, CAS: true}, "ok true", 3, 3},
		{&command.SetAutopilot{Config: was, CAS: true}, "ok false", 3, 3},
		{&command.SetAutopilot{Config: was, CAS: true, Index: 3}, "ok true", 0, 5},
		{&command.SetAutopilot{Config: changed}, "ok true", 3, 6},
	} {
		_, before := s.Snapshot().Autopilot()
		if got := outcomeText(s.Apply(uint64(i+1), step.c)); got != step.want {
			t.Errorf("step %d: %s, want %s", i+1, got, step.want)
		}
		now, queryIndex := s.Snapshot().Autopilot()
		if now.MinQuorum != step.quorum || now.ModifyIndex != step.index || queryIndex.Index != max(1, step.index) {
			t.Errorf("step %d: quorum %d at %d, want %d at %d", i+1, now.MinQuorum, now.ModifyIndex, step.quorum, step.index)
		}
		if moved := queryIndex.Index != before.Index; fired(before.Changed) != moved {
			t.Errorf("step %d: watch fired %v, want %v", i+1, !moved, moved)
		}
	}
	now, _ := restoredFrom(t, s).Snapshot().Autopilot()
	if changed.CreateIndex, changed.ModifyIndex = 3, 6; now != changed {
		t.Errorf("restored: %+v, want %+v", now, changed)
	}
}

package top

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/catalog/api"
)

func TestKeyActions(t *testing.T) {
	for _, tt := range []struct {
		keys []string
		want Action
	}{
		{[]string{"q"}, Quit},
		{[]string{"ctrl+c"}, Quit},
		{[]string{"/", "ctrl+c"}, Quit},
		{[]string{"/", "q"}, Nothing}, // typed into the filter
		{[]string{"?", "q"}, Quit},
		{[]string{"?", "x"}, Nothing},
		{[]string{"ctrl+z"}, Suspend},
		{[]string{"enter", "enter", "esc", "esc", "G", "p", "f1"}, Nothing}, // on an empty model
	} {
		m, got := New(false), Nothing
		for _, k := range tt.keys {
			got = m.Update(Key{Name: k, Text: k})
			_ = m.View()
		}
		if got != tt.want {
			t.Errorf("%v: action %d, want %d", tt.keys, got, tt.want)
		}
	}
}

// If too many changes arrive during a pause, the model drops them and asks for a full read.
func TestPauseOverflow(t *testing.T) {
	m := largeModel()
	m.Update(Key{Name: "p"})
	for round := range maxHeldRows/1000 + 1 {
		flap(m, round, 1000)
	}
	if len(m.held) > 0 || !strings.Contains(m.View(), "too many changes") {
		t.Errorf("%d messages are held", len(m.held))
	}
	if got := m.Update(Key{Name: "p"}); got != Reload {
		t.Errorf("action %d", got)
	}
	m.Update(Key{Name: "p"})
	for round := range 30 {
		flap(m, round, 1000)
	}
	m.Update(Loaded{time.Unix(5, 0), []api.NodeInfo{}}) // replaces everything that was queued
	if got := m.Update(Key{Name: "p"}); got != Nothing || len(m.cluster.services) != 0 {
		t.Errorf("action %d, %d services", got, len(m.cluster.services))
	}
}

// Pasted text becomes one line without control characters, and has a length limit.
func TestFilterIsBounded(t *testing.T) {
	m := New(false)
	m.Update(Key{Name: "/", Text: "/"})
	m.Update(Key{Name: "paste", Text: "a\n\x1b[31mb"})
	if got := *m.filter(); got != "a  [31mb" {
		t.Errorf("%q", got)
	}
	for range 100 {
		m.Update(Key{Name: "paste", Text: "0123456789"})
	}
	if got := len(*m.filter()); got > maxFilter {
		t.Errorf("the filter has %d bytes", got)
	}
}

// largeModel returns a model of 1,000 services with 10,000 instances on 100 nodes.
func largeModel() *Model {
	m := New(true)
	m.Update(Size{160, 50})
	nodes := make([]api.NodeInfo, 100)
	for i := range 10_000 {
		n := &nodes[i%100]
		n.Node = fmt.Sprintf("n%d", i%100)
		id := fmt.Sprintf("i%d", i)
		n.Services = append(n.Services, &api.NodeService{ID: id, Service: fmt.Sprintf("svc-%d", i%1000)})
		n.Checks = append(n.Checks, &api.HealthCheck{Node: n.Node, CheckID: "c-" + id, ServiceID: id, Status: "passing"})
	}
	m.Update(Loaded{time.Unix(1, 0), nodes})
	return m
}

// flap changes the status of n checks.
func flap(m *Model, round, n int) {
	c := &api.CatalogChange{Index: uint64(round + 1)}
	for j := range n {
		i := (round*n + j*7) % 10_000
		id := fmt.Sprintf("i%d", i)
		c.Checks = append(c.Checks, &api.HealthCheck{
			Node: fmt.Sprintf("n%d", i%100), CheckID: "c-" + id, ServiceID: id, Status: []string{"critical", "passing"}[round%2], ModifyIndex: uint64(round + 1),
		})
	}
	m.Update(Changed{time.Unix(int64(round), 0), c})
}

func BenchmarkFrame(b *testing.B) {
	m := largeModel()
	b.ReportAllocs()
	for b.Loop() {
		_ = m.View()
	}
}

// BenchmarkFrameOfChanges applies 50 changes per frame. At ten frames a second, that is 500 changes a second.
func BenchmarkFrameOfChanges(b *testing.B) {
	m := largeModel()
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		flap(m, i, 50)
		_ = m.View()
	}
}

// The allocations of a frame depend on the visible rows, not on the size of the catalog.
func TestFrameCostIsBounded(t *testing.T) {
	few := New(true)
	few.Update(Size{160, 50})
	nodes := []api.NodeInfo{{Node: "n"}}
	for i := range 100 {
		nodes[0].Services = append(nodes[0].Services, &api.NodeService{ID: fmt.Sprint(i), Service: fmt.Sprintf("svc-%d", i)})
	}
	few.Update(Loaded{time.Unix(1, 0), nodes})
	many := largeModel()
	allocs := func(m *Model) float64 {
		_ = m.View()
		return testing.AllocsPerRun(20, func() { _ = m.View() })
	}
	if a, b := allocs(few), allocs(many); b > 1.5*a {
		t.Errorf("%v allocations for 100 rows, %v for 1,000", a, b)
	}
	many.Update(Key{Name: "enter"})
	if a, b := allocs(few), allocs(many); b > 1.5*a {
		t.Errorf("%v allocations for 100 rows, %v for a page of instances", a, b)
	}
}

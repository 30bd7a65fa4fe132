package client

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
)

func TestAgainstServerKeys(t *testing.T) {
	c, ctx := newAgent(t, nil).client(), t.Context()
	if _, err := c.Key(ctx, "none", Query{}); !IsNotFound(err) {
		t.Errorf("a key that is not there: %v", err)
	}
	keys := []string{"/lead", "a b%2F?x#y", "a//b", "a/../b", "a/./b", "web/", "web/a", "web/b/c", "ключ"}
	for i, key := range keys {
		if ok, err := c.SetKey(ctx, key, []byte{byte(i), 0xff}, uint64(i), Write{CAS: true}); err != nil || !ok {
			t.Fatalf("write %q: %v, %v", key, ok, err)
		}
	}
	for i, key := range keys {
		p, err := c.Key(ctx, key, Query{})
		if err != nil || p.Key != key || p.Flags != uint64(i) || !bytes.Equal(p.Value, []byte{byte(i), 0xff}) {
			t.Errorf("read %q: %+v, %v", key, p, err)
		}
		if ok, err := c.SetKey(ctx, key, nil, 0, Write{CAS: true}); err != nil || ok {
			t.Errorf("write %q only if absent: %v, %v", key, ok, err)
		}
	}
	if all, err := c.Keys(ctx, "", Query{}); err != nil || len(all) != len(keys) {
		t.Errorf("all: %v, %v", all, err)
	}
	if none, err := c.Keys(ctx, "zzz", Query{Stale: true}); err != nil || none == nil || len(none) != 0 {
		t.Errorf("none: %v, %v", none, err)
	}
	if names, err := c.KeyNames(ctx, "web/", "/", Query{}); err != nil || !slices.Equal(names, []string{"web/", "web/a", "web/b/"}) {
		t.Errorf("names: %v, %v", names, err)
	}
	p, err := c.Key(ctx, "a//b", Query{})
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		index uint64
		want  bool
	}{{p.ModifyIndex + 1, false}, {p.ModifyIndex, true}} {
		if ok, err := c.DeleteKey(ctx, "a//b", Write{CAS: true, Index: tc.index}); err != nil || ok != tc.want {
			t.Errorf("delete at %d: %v, %v", tc.index, ok, err)
		}
	}
	if err := c.DeleteKeys(ctx, "", ""); err != nil {
		t.Error(err)
	}
	if all, err := c.Keys(ctx, "", Query{}); err != nil || len(all) != 0 {
		t.Errorf("after all were deleted: %v, %v", all, err)
	}
	if _, err := c.Keys(ctx, "", Query{Datacenter: "elsewhere"}); err == nil {
		t.Error("another datacenter answered")
	}
}

func TestAgainstServerCatalog(t *testing.T) {
	a := newAgent(t, nil)
	c, ctx := a.client(), t.Context()
	for i, node := range []string{"n1", "n2"} {
		a.apply(&command.Register{
			Node:     catalog.Node{Name: node, Address: fmt.Sprintf("10.0.0.%d", i+1), Datacenter: "dc1", Meta: map[string]string{"rack": node}},
			Instance: &catalog.Instance{ID: "w/1", Name: "web", Tags: []string{node}, Port: 80},
		})
	}
	if nodes, err := c.Nodes(ctx, Query{NodeMeta: []string{"rack:n2"}}); err != nil || len(nodes) != 1 || nodes[0].Node != "n2" {
		t.Errorf("nodes: %v, %v", nodes, err)
	}
	if nodes, err := c.NodesOf(ctx, "web", Query{Filter: `ServicePort == 80`}); err != nil || len(nodes) != 2 || nodes[1].Meta["rack"] != "n2" {
		t.Errorf("nodes of web: %v, %v", nodes, err)
	}
	if services, err := c.Services(ctx, Query{}); err != nil || !slices.Equal(services["web"], []string{"n1", "n2"}) {
		t.Errorf("services: %v, %v", services, err)
	}
	if on, err := c.NodeServices(ctx, "n1", Query{}); err != nil || on == nil || on.Services["w/1"].Port != 80 {
		t.Errorf("services on n1: %v, %v", on, err)
	}
	if on, err := c.NodeServices(ctx, "none", Query{}); err != nil || on != nil {
		t.Errorf("services on a node that is not there: %v, %v", on, err)
	}
	if entries, err := c.Health(ctx, "web", true, Query{Near: "n2"}); err != nil || len(entries) != 2 || entries[0].Node.Node != "n2" {
		t.Errorf("health: %v, %v", entries, err)
	}
	if dcs, err := c.Datacenters(ctx, Query{}); err != nil || !slices.Equal(dcs, []string{"dc1"}) {
		t.Errorf("datacenters: %v, %v", dcs, err)
	}
	if leader, err := c.Leader(ctx); err != nil || leader != "127.0.0.1:8300" {
		t.Errorf("leader: %v, %v", leader, err)
	}
	if peers, err := c.Peers(ctx); err != nil || len(peers) != 0 {
		t.Errorf("peers: %v, %v", peers, err)
	}
	if _, err := c.Nodes(ctx, Query{Filter: "((("}); err == nil || IsNotFound(err) {
		t.Errorf("a filter that is none: %v", err)
	}
}

func TestFiresEvents(t *testing.T) {
	c := newAgent(t, nil).client()
	want := Event{Name: "a b/c", Payload: []byte("x"), Node: "n.", Service: "s", Tag: "t", Datacenter: "dc1"}
	e, err := c.FireEvent(t.Context(), want)
	if err != nil || e.ID == "" || e.Name != want.Name || e.NodeFilter != "n." || e.ServiceFilter != "s" || e.TagFilter != "t" {
		t.Errorf("%+v, %v", e, err)
	}
}

package apibackend

import (
	"fmt"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
)

func TestWhichPrivatePortsGetAWarning(t *testing.T) {
	for _, tc := range []struct {
		name, source, address string
		hosts                 []string // the first has the instance
		want                  string
	}{
		{"a container on loopback", "docker", "127.0.0.1", []string{"10.0.0.1", "10.0.0.2"}, "127.0.0.1:80"},
		{"the only host", "docker", "127.0.0.1", []string{"10.0.0.1"}, ""},
		{"a cluster on loopback", "podman", "127.0.0.1", []string{"127.0.0.1", "127.0.0.2"}, ""},
		{"a container that others can reach", "docker", "", []string{"10.0.0.1", "10.0.0.2"}, ""},
		{"no container", "", "127.0.0.1", []string{"10.0.0.1", "10.0.0.2"}, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			catalogState := state.New()
			for n, address := range tc.hosts {
				name := fmt.Sprint("host", n)
				_, err := catalogState.Apply(uint64(n+1), &command.Register{
					Node:   catalog.Node{Name: name, Address: address},
					Checks: []*catalog.Check{{Node: name, ID: catalog.SerfHealth, Name: "agent", Status: catalog.Passing}},
				})
				if err != nil {
					t.Fatal(err)
				}
			}

			snap := catalogState.Snapshot()
			i := &catalog.Instance{Address: tc.address, Port: 80, Meta: map[string]string{catalog.MetaSource: tc.source}}
			if got := privatePort(snap, snap.Node("host0"), i); got != tc.want {
				t.Errorf("the warning is about %q, want %q", got, tc.want)
			}
		})
	}
}

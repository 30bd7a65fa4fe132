package kubernetes

import (
	"strings"
	"testing"

	"muster/catalog"
)

func TestLeftByConsulK8s(t *testing.T) {
	for _, c := range []struct {
		node string
		meta map[string]string
		want bool
	}{
		{"k8s-sync", nil, true},
		{"renamed", map[string]string{catalog.MetaSource: Kind}, true},
		{"k8s-sync", map[string]string{catalog.MetaSource: Kind, metaCluster: "sync"}, false},
		{"k8s-sync", map[string]string{catalog.MetaSource: "consul", catalog.MetaCopy: "consul"}, false},
		{"db", nil, false},
	} {
		if got := LeftByConsulK8s(c.node, c.meta); got != c.want {
			t.Errorf("%s with %v: got %t", c.node, c.meta, got)
		}
	}
}

func TestTheRemovalOfALeftover(t *testing.T) {
	for _, c := range []struct{ node, agent, want string }{
		{"k8s-sync", "http://[::1]:8510", `-d '{"Node":"k8s-sync"}' 'http://[::1]:8510/v1/catalog/deregister'`},
		{`it's "$x"`, "unix:///run/m", `-d '{"Node":"it'\''s \"$x\""}' --unix-socket '/run/m' localhost/v1/catalog/deregister`},
	} {
		if _, got := DescribeLeftover(c.node, c.agent); !strings.HasSuffix(got, c.want) {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}

package httpapi

import (
	"strings"
	"testing"
)

func TestBootstrapStaysInItsDatacenter(t *testing.T) {
	a := newACLFixture(t)
	for what, r := range map[string]response{
		"to another datacenter":   a.do("PUT", "/v1/acl/bootstrap?dc=dc2", ""),
		"from another datacenter": a.do("PUT", "/v1/acl/bootstrap?dc=dc1", "", hopHeader+": 2"),
	} {
		if r.status != 403 || !strings.Contains(r.body, "not forwarded") {
			t.Errorf("%s: %d %s", what, r.status, r.body)
		}
	}
	a.config.PrimaryDatacenter = "DC1"
	if r := a.do("PUT", "/v1/acl/bootstrap?dc=dc1", ""); r.status != 200 {
		t.Errorf("in the primary datacenter: %d %s", r.status, r.body)
	}
}

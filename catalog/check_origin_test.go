package catalog

import "testing"

// The IDs are those of released rows.
func TestOriginOfCheck(t *testing.T) {
	for _, c := range []struct {
		id, instance string
		want         CheckOrigin
	}{
		{"service:web", "web", FromRegistration},
		{"serfHealth-consul", "", FromRegistration},
		{"serfHealth", "", FromLiveness},
		{"_node_maintenance", "", FromMaintenance},
		{"_service_maintenance:web", "web", FromMaintenance},
		{"_service_maintenance:_hold:web", "web", FromHold},
		{"_service_maintenance:_hold:web", "_hold:web", FromMaintenance},
		{"_service_maintenance:_hold:_hold:web", "_hold:web", FromHold},
		{"_service_maintenance:_hold:", "", FromMaintenance},
	} {
		if got := OriginOfCheck(c.id, c.instance); got != c.want {
			t.Errorf("check %q of instance %q has the origin %d, want %d", c.id, c.instance, got, c.want)
		}
	}
}

package catalog

import (
	"encoding/json"
	"reflect"
)

// Mesh holds an instance's settings for Consul's service mesh. They are stored and returned, but have no effect.
type Mesh struct {
	Kind       string          `json:",omitempty"`
	SocketPath string          `json:",omitempty"`
	Proxy      json.RawMessage `json:",omitempty"`
	Connect    json.RawMessage `json:",omitempty"`
}

// Equal reports whether both have the same settings.
func (m *Mesh) Equal(o *Mesh) bool { return reflect.DeepEqual(m, o) }

// withoutLevel1 returns a copy of an instance without the fields that level 0 drops.
func withoutLevel1(i *Instance) *Instance {
	old := *i
	old.Ports, old.Mesh = nil, nil
	return &old
}

// Package registration holds what the register endpoints of the agent and of the catalog have in common.
package registration

import (
	"encoding/json"
	"log/slog"
	"maps"
	"reflect"
	"slices"

	"muster/catalog"
	"muster/catalog/state"
)

// MeshFields are the fields of a registration that configure Consul's service mesh. muster stores and returns them, but
// they have no effect.
type MeshFields struct {
	Kind       string
	SocketPath string
	Proxy      any
	Connect    any
}

// Mesh returns the fields as a catalog value, or nil if they are all empty.
func (f *MeshFields) Mesh() *catalog.Mesh {
	m := &catalog.Mesh{Kind: f.Kind, SocketPath: f.SocketPath, Proxy: encode(f.Proxy), Connect: encode(f.Connect)}
	if m.Equal(&catalog.Mesh{}) {
		return nil
	}
	return m
}

// encode returns a value as JSON, or nil if it is empty.
func encode(v any) json.RawMessage {
	if isEmpty(v) {
		return nil
	}
	text, err := json.Marshal(v)
	if err != nil {
		panic(err) // v was decoded from JSON
	}
	return text
}

// isEmpty reports whether a JSON value contains only zero values.
func isEmpty(v any) bool {
	switch x := v.(type) {
	case map[string]any:
		return !slices.ContainsFunc(slices.Collect(maps.Values(x)), func(v any) bool { return !isEmpty(v) })
	case []any:
		return !slices.ContainsFunc(x, func(v any) bool { return !isEmpty(v) })
	}
	return v == nil || reflect.ValueOf(v).IsZero()
}

// NewlyMistyped reports whether an instance is about to get a mistyped IP address, which DNS cannot answer. It is false
// if the instance has that address already, so that repeated registrations are logged once.
func NewlyMistyped(snap *state.Snapshot, node, id, address string) bool {
	if !catalog.MistypedIP(address) {
		return false
	}
	known := snap.Instance(node, id)
	return known == nil || known.Address != address
}

// WarnMistyped logs a registration for which NewlyMistyped was true.
func WarnMistyped(log *slog.Logger, id, address string) {
	log.Warn("DNS leaves out a service, because its address is mistyped", "service", id, "address", address)
}

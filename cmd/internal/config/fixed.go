package config

import (
	"cmp"
	"reflect"
	"slices"

	"muster/catalog/pkg/decode"
)

// KeepFixed gives a new configuration the running values of the keys that only a start takes. It returns the keys
// whose values in the files wait for one.
func KeepFixed(running, next *Config) (waiting []string) {
	from, to := reflect.ValueOf(keysOf(running)), reflect.ValueOf(keysOf(next))
	for _, k := range decode.Keys(from.Type()) {
		if k.Tag("reload") != "no" {
			continue
		}
		have, want := k.In(from), k.In(to)
		if !reflect.DeepEqual(have.Interface(), want.Interface()) {
			want.Set(have)
			waiting = append(waiting, cmp.Or(k.Tag("as"), k.Name))
		}
	}
	return slices.Compact(waiting)
}

package config

import (
	"cmp"
	"reflect"
	"slices"

	"muster/catalog/pkg/decode"
)

// KeepFixed copies the values of non-reloadable keys from running to next. It returns the keys that differed, and so
// need a restart.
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

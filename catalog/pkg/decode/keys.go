package decode

import (
	"reflect"
	"slices"
	"strings"
)

// Key is a key that documents may have for a struct.
type Key struct {
	Name    string   // the way to it: "dns_config.node_ttl"
	Aliases []string // other names of its last part
	Type    reflect.Type

	field  reflect.StructField
	around []reflect.StructField // the fields that lead to the one around it, from the struct itself on
}

// Keys returns the keys of a struct in the order of its fields. The keys of
// structs that are values of their own are not among them; see [Decode].
func Keys(t reflect.Type) []Key {
	return keysOf(nil, t, nil, "*", false)
}

// keysOf adds the keys of t, which stands behind the fields around. Its keys take
// the place of the star in pattern. Of a struct that is spread only the fields with a tag have some.
func keysOf(to []Key, t reflect.Type, around []reflect.StructField, pattern string, spread bool) []Key {
	for i := range t.NumField() {
		f := t.Field(i)
		tag := f.Tag.Get("key")
		switch {
		case strings.Contains(tag, "*"):
			inner := f.Type
			if inner.Kind() == reflect.Pointer {
				inner = inner.Elem()
			}
			to = keysOf(to, inner, append(slices.Clone(around), f), strings.Replace(pattern, "*", tag, 1), true)
		case f.Anonymous && f.Type.Kind() == reflect.Struct && tag == "":
			to = keysOf(to, f.Type, append(slices.Clone(around), f), pattern, spread)
		case !f.IsExported() || tag == "-" || tag == "" && spread:
		default:
			if tag == "" {
				tag = f.Name
			}
			name, aliases, _ := strings.Cut(tag, ",")
			k := Key{Name: strings.Replace(pattern, "*", name, 1), Type: f.Type, field: f, around: around}
			for _, alias := range strings.FieldsFunc(aliases, func(r rune) bool { return r == ',' }) {
				path := strings.Replace(pattern, "*", alias, 1)
				k.Aliases = append(k.Aliases, path[strings.LastIndexByte(path, '.')+1:])
			}
			if !slices.Contains(strings.Fields(k.Tag("without")), name) {
				to = append(to, k)
			}
		}
	}
	return to
}

// Tag returns a tag of the key's field, or else of the nearest field around it that has it.
func (k Key) Tag(name string) string {
	if text, ok := k.field.Tag.Lookup(name); ok {
		return text
	}
	for _, f := range slices.Backward(k.around) {
		if text, ok := f.Tag.Lookup(name); ok {
			return text
		}
	}
	return ""
}

// In returns the key's value in a struct of the type that [Keys] was asked about.
func (k Key) In(v reflect.Value) reflect.Value { return v.FieldByIndex(k.index()) }

func (k Key) index() []int {
	var out []int
	for _, f := range k.around {
		out = append(out, f.Index...)
	}
	return append(out, k.field.Index...)
}

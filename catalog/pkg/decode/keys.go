package decode

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// field is the target of a key: a struct field, or a nested table of more keys.
type field struct {
	name  string        // canonical
	index []int         // as reflect.Value.FieldByIndex takes it
	table *objectSchema // nil for a field
	list  bool          // holds a list of objects
}

// objectSchema holds the keys of an object that decodes into a struct.
type objectSchema struct {
	fields map[string]field // by folded key, aliases included
	names  []string         // every key as tagged, for suggestions
}

func newObjectSchema() *objectSchema { return &objectSchema{fields: map[string]field{}} }

// Shapes caches the keys of struct types across calls of Decode, which helps with many small documents. The zero value
// is ready to use and safe for concurrent use. It grows only with the number of types.
type Shapes struct{ byType sync.Map } // reflect.Type -> *objectSchema

func (k *Shapes) of(t reflect.Type) *objectSchema {
	if s, known := k.byType.Load(t); known {
		return s.(*objectSchema)
	}
	s := newObjectSchema()
	for _, key := range Keys(t) {
		s.add(t, key)
	}
	k.byType.Store(t, s)
	return s
}

// add registers a key of t, and the tables along its path.
func (s *objectSchema) add(t reflect.Type, key Key) {
	path := strings.Split(key.Name, ".")
	name := path[len(path)-1]
	for _, table := range path[:len(path)-1] {
		f, known := s.fields[Fold(table)]
		if !known {
			f = field{name: table, table: newObjectSchema()}
			s.fields[Fold(table)] = f
			s.names = append(s.names, table)
		}
		if f.table == nil {
			panic(fmt.Sprintf("decode: %q of %v is a table and a value", table, t))
		}
		s = f.table
	}
	for _, alias := range append([]string{name}, key.Aliases...) {
		if _, taken := s.fields[Fold(alias)]; taken {
			panic(fmt.Sprintf("decode: two fields of %v have the key %q", t, alias))
		}
		s.fields[Fold(alias)] = field{name: name, index: key.index(), list: listsObjects(key.Type)}
		s.names = append(s.names, alias)
	}
}

// Suggest returns the name that an unknown key resembles, or "".
func Suggest(key string, names []string) string {
	folded := Fold(key)
	if len(folded) > 64 {
		return ""
	}
	best, least := "", 1+len(folded)/4+1
	for _, name := range names {
		if n := distance(folded, Fold(name)); n < least {
			best, least = name, n
		}
	}
	return best
}

// distance returns the optimal string alignment distance: the insertions, deletions, substitutions and adjacent swaps
// that turn a into b.
func distance(a, b string) int {
	before, last := make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range last {
		last[j] = j
	}
	for i := 1; i <= len(a); i++ {
		row := make([]int, len(b)+1)
		row[0] = i
		for j := 1; j <= len(b); j++ {
			change := last[j-1]
			if a[i-1] != b[j-1] {
				change++
			}
			row[j] = min(last[j]+1, row[j-1]+1, change)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], before[j-2]+1)
			}
		}
		before, last = last, row
	}
	return last[len(b)]
}

// quote formats a key for a path. It quotes a key that could break the line or hide where it ends.
func quote(key string) string {
	plain := key != "" && len(key) <= 64 && !strings.ContainsFunc(key, func(r rune) bool {
		return r <= ' ' || r == '"' || r > '~'
	})
	if plain {
		return key
	}
	return strconv.Quote(clip(key, 64))
}

func bracket(i int) string { return "[" + strconv.Itoa(i) + "]" }

// Key is a document key of a struct.
type Key struct {
	Name    string   // its path: "dns_config.node_ttl"
	Aliases []string // other names for the last element
	Type    reflect.Type

	field   reflect.StructField
	parents []reflect.StructField // the enclosing fields, outermost first
}

// Keys returns a struct's keys in field order. It does not descend into structs that are values of their own; see
// [Decode].
func Keys(t reflect.Type) []Key {
	return keysOf(nil, t, nil, "*", false)
}

// keysOf appends the keys of t, which is nested in parents. Each key replaces the star in pattern. In a
// flattened struct only tagged fields have keys.
func keysOf(to []Key, t reflect.Type, parents []reflect.StructField, pattern string, flattened bool) []Key {
	for i := range t.NumField() {
		f := t.Field(i)
		tag := f.Tag.Get("key")
		switch {
		case strings.Contains(tag, "*"):
			inner := f.Type
			if inner.Kind() == reflect.Pointer {
				inner = inner.Elem()
			}
			to = keysOf(to, inner, append(slices.Clone(parents), f), strings.Replace(pattern, "*", tag, 1), true)
		case f.Anonymous && f.Type.Kind() == reflect.Struct && tag == "":
			to = keysOf(to, f.Type, append(slices.Clone(parents), f), pattern, flattened)
		case !f.IsExported() || tag == "-" || tag == "" && flattened:
		default:
			if tag == "" {
				tag = f.Name
			}
			name, aliases, _ := strings.Cut(tag, ",")
			k := Key{Name: strings.Replace(pattern, "*", name, 1), Type: f.Type, field: f, parents: parents}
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

// Tag returns a tag of the key's field, or else of the nearest enclosing field that has it.
func (k Key) Tag(name string) string {
	if text, ok := k.field.Tag.Lookup(name); ok {
		return text
	}
	for _, f := range slices.Backward(k.parents) {
		if text, ok := f.Tag.Lookup(name); ok {
			return text
		}
	}
	return ""
}

// In returns the key's field in v, a struct of the type given to [Keys].
func (k Key) In(v reflect.Value) reflect.Value { return v.FieldByIndex(k.index()) }

func (k Key) index() []int {
	var out []int
	for _, f := range k.parents {
		out = append(out, f.Index...)
	}
	return append(out, k.field.Index...)
}

package decode

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"sync"
)

// field is what a key of an object stands for: a field of the struct, or a table of more keys.
type field struct {
	name  string // canonical
	index []int  // as reflect.Value.FieldByIndex takes it
	table *shape // nil for a field
	list  bool   // holds several objects
}

// shape is the keys of an object that is decoded into a struct.
type shape struct {
	fields map[string]field // by folded key, aliases included
	names  []string         // every key as tagged, for suggestions
}

func newShape() *shape { return &shape{fields: map[string]field{}} }

// Shapes remembers the keys of struct types from one Decode to the next, which
// pays for whoever decodes many small documents. The zero value is ready, safe
// for concurrent use, and grows by the types it meets, nothing else.
type Shapes struct{ byType sync.Map } // reflect.Type -> *shape

func (k *Shapes) of(t reflect.Type) *shape {
	if s, known := k.byType.Load(t); known {
		return s.(*shape)
	}
	s := newShape()
	for _, key := range Keys(t) {
		s.add(t, key)
	}
	k.byType.Store(t, s)
	return s
}

// add takes up a key of t, in the tables that its name goes through.
func (s *shape) add(t reflect.Type, key Key) {
	path := strings.Split(key.Name, ".")
	name := path[len(path)-1]
	for _, table := range path[:len(path)-1] {
		f, known := s.fields[Fold(table)]
		if !known {
			f = field{name: table, table: newShape()}
			s.fields[Fold(table)] = f
			s.names = append(s.names, table)
		}
		if f.table == nil {
			panic(fmt.Sprintf("document: %q of %v is a table and a value", table, t))
		}
		s = f.table
	}
	for _, alias := range append([]string{name}, key.Aliases...) {
		if _, taken := s.fields[Fold(alias)]; taken {
			panic(fmt.Sprintf("document: two fields of %v have the key %q", t, alias))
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

// distance is how many letters must be put in, left out, changed or swapped with
// their neighbour to make b of a (optimal string alignment).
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

// quote returns a key as it stands in paths: bare when it is plain, so that it
// reads well, and quoted when it could break the line or hide where it ends.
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

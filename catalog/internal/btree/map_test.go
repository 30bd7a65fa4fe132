package btree

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// TestMapAgainstModel grows a map to three levels and empties it again. Every kept version must still equal its model.
func TestMapAgainstModel(t *testing.T) {
	type version struct {
		m     Map[int]
		model map[string]int
	}
	rng := rand.New(rand.NewPCG(1, 2))
	var m Map[int]
	model := map[string]int{}
	versions := []version{{}}
	step := 0
	write := func(key string, remove bool) {
		step++
		before, old := m, model[key]
		if remove {
			m = m.Without(key)
			delete(model, key)
		} else {
			m, model[key] = m.With(key, step), step
		}
		var removed, added int
		Diff(before, m, func(v int) { removed += v }, func(v int) { added += v })
		if removed != old || added != model[key] || (m == before) != (old == model[key]) {
			t.Fatalf("step %d: removed %d and added %d, want %d and %d", step, removed, added, old, model[key])
		}
		if step%300 == 0 {
			versions = append(versions, version{m, maps.Clone(model)})
		}
	}
	for range 3000 {
		write(strconv.Itoa(rng.IntN(3000)), rng.IntN(5) == 0)
	}
	if m.keys.height() < 3 {
		t.Fatalf("the tree has only %d levels", m.keys.height())
	}
	for _, key := range rng.Perm(3000) {
		write(strconv.Itoa(key), true)
	}
	for _, v := range versions {
		keys := slices.Sorted(maps.Keys(v.model))
		var b MapBuilder[int]
		for _, key := range slices.Backward(keys) {
			b.Add(key, -1)
			b.Add(key, v.model[key])
		}
		for _, m := range []Map[int]{v.m, b.Map()} {
			for _, prefix := range []string{"", "1", "27", "x"} {
				var got []string
				for key, value := range Prefix(m, prefix) {
					if found, ok := m.Get(key); !ok || found != value || value != v.model[key] {
						t.Fatalf("key %s: listed %d, found %d, want %d", key, value, found, v.model[key])
					}
					got = append(got, key)
				}
				want := slices.DeleteFunc(slices.Clone(keys), func(k string) bool { return !strings.HasPrefix(k, prefix) })
				if !slices.Equal(got, want) {
					t.Fatalf("prefix %q: %v, want %v", prefix, got, want)
				}
			}
			var added []int
			Diff(Map[int]{}, m, func(v int) { t.Errorf("%d removed from an empty map", v) }, func(v int) { added = append(added, v) })
			slices.Sort(added)
			if _, ok := m.Get("x"); ok || m.Len() != len(keys) || !slices.Equal(added, slices.Sorted(m.Values())) {
				t.Fatalf("%d keys and %d added, want %d", m.Len(), len(added), len(keys))
			}
		}
	}
}

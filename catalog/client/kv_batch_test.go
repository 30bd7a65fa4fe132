package client

import (
	"fmt"
	"slices"
	"testing"

	"muster/catalog/api"
)

func TestKeyBatches(t *testing.T) {
	small := &api.Pair{Key: "a"}
	half := &api.Pair{Key: "b", Value: make([]byte, MaxBatchBytes/2-1)}
	large := &api.Pair{Key: "c", Value: make([]byte, MaxBatchBytes)}
	binary := &api.Pair{Key: "d\xff"}

	for name, c := range map[string]struct {
		pairs []*api.Pair
		sizes string
	}{
		"no keys":                          {nil, "[]"},
		"many keys":                        {slices.Repeat([]*api.Pair{small}, 130), "[64 64 2]"},
		"values that fill a batch":         {[]*api.Pair{half, half, small}, "[2 1]"},
		"a large value is alone":           {[]*api.Pair{small, large, small, small}, "[1 1 2]"},
		"a name that is not text is alone": {[]*api.Pair{small, small, binary, binary, small}, "[2 1 1 1]"},
	} {
		batches := KeyBatches(c.pairs)

		var sizes []int
		for _, batch := range batches {
			sizes = append(sizes, len(batch))
		}
		if got := fmt.Sprint(sizes); got != c.sizes {
			t.Errorf("%s: the batches have %s keys, want %s", name, got, c.sizes)
		}
		if !slices.Equal(slices.Concat(batches...), c.pairs) {
			t.Errorf("%s: the batches do not have the keys in their order", name)
		}
	}
}

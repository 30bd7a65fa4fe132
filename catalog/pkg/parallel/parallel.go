// Package parallel runs many calls with a limit on how many run at once.
package parallel

import "golang.org/x/sync/errgroup"

// For calls do for each index below n, roughly in order, with at most limit calls at once. It returns after the last.
func For(n, limit int, do func(i int)) {
	var work errgroup.Group
	work.SetLimit(limit)
	for i := range n {
		work.Go(func() error { do(i); return nil })
	}
	_ = work.Wait() // no call returns an error
}

// Map is like For, and returns the results by index.
func Map[T any](n, limit int, do func(i int) T) []T {
	out := make([]T, n)
	For(n, limit, func(i int) { out[i] = do(i) })
	return out
}

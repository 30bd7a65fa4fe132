package consul

import "sync"

// writers is how many connections to Consul change rows at once. Consul commits each change by itself.
const writers = 32

// parallel calls a function for each index, in about their order, and returns the errors.
func parallel(n int, do func(int) error) []error {
	errs, next := make([]error, n), make(chan int)
	var work sync.WaitGroup
	for range min(writers, n) {
		work.Go(func() {
			for i := range next {
				errs[i] = do(i)
			}
		})
	}
	for i := range n {
		next <- i
	}
	close(next)
	work.Wait()
	return errs
}

package consul

import "sync"

// writers is the number of concurrent writes to Consul, which commits each change separately.
const writers = 32

// parallel calls do for each index below n, roughly in order, and returns the errors.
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

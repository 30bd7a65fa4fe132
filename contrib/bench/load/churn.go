package main

import (
	"time"

	"muster/contrib/bench/names"
)

// churn fails and restores instances at a steady rate, round-robin over the services, with one request per change. At
// the end all instances pass.
func churn(o options) (int, error) {
	workers := min(o.clients, o.rate, o.set.Services)
	end := time.Now().Add(o.period)
	return runWorkers(workers, func(worker int) (int, error) {
		d, err := dialAPI(o.http)
		if err != nil {
			return 0, err
		}
		defer d.close()
		interval := time.Second * time.Duration(workers) / time.Duration(o.rate)
		tick := time.NewTicker(interval)
		defer tick.Stop()
		for done := 0; ; done++ {
			if done > 0 && done%2 == 0 && time.Now().After(end) {
				return done, nil
			}
			if err := d.put("/v1/catalog/register", change(o.set, worker, workers, done)); err != nil {
				return done, err
			}
			<-tick.C
		}
	})
}

// change returns a worker's nth change. An even change fails an instance of the worker's next service, and an odd one
// restores it.
func change(set names.Set, worker, workers, n int) registration {
	own := (set.Services - worker + workers - 1) / workers // services of this worker
	i := set.Instance(worker + n/2%own*workers)
	status := "critical"
	if n%2 == 1 {
		status = "passing"
	}
	return registration{Node: i.Node, SkipNodeUpdate: true, Check: checkOf(i, status)}
}

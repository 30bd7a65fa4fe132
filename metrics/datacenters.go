package metrics

import (
	"sync"

	"github.com/prometheus/client_golang/prometheus"
)

// Datacenters holds the age of this agent's copy of each datacenter's catalog.
type Datacenters struct {
	age *prometheus.GaugeVec

	mu    sync.Mutex
	known map[string]bool
}

func newDatacenters(reg prometheus.Registerer, own string) *Datacenters {
	d := &Datacenters{known: map[string]bool{}, age: prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "muster_datacenter_age_seconds",
		Help: "Time since the catalog that this agent answers from for a datacenter was last known to be current. NaN while it has none.",
	}, []string{"datacenter"})}
	reg.MustRegister(d.age)
	d.Set(map[string]float64{own: 0})
	return d
}

// Set records the ages in seconds by datacenter, and removes the series of all other datacenters.
func (d *Datacenters) Set(ages map[string]float64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for dc := range d.known {
		if _, known := ages[dc]; !known {
			d.age.DeleteLabelValues(dc)
			delete(d.known, dc)
		}
	}
	for dc, age := range ages {
		d.age.WithLabelValues(dc).Set(age)
		d.known[dc] = true
	}
}

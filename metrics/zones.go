package metrics

import "github.com/prometheus/client_golang/prometheus"

// Secondaries tracks the lag of secondary DNS servers and counts zone transfers. A nil Secondaries does nothing.
type Secondaries struct {
	serial, lag *prometheus.GaugeVec
	transfers   map[string]prometheus.Counter
	kinds       labelSet
}

// Secondary is the state of one zone on one secondary server.
type Secondary struct {
	Address string // as configured
	Zone    string
	Serial  uint32
	Lag     float64 // seconds since a newer version of the zone became available
}

func newSecondaries(reg prometheus.Registerer) *Secondaries {
	kinds := newLabelSet("full", "differences", "none")
	s := &Secondaries{
		serial: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "muster_dns_secondary_serial",
			Help: "Zone serial on a configured secondary server. Only the leader exports it.",
		}, []string{"secondary", "zone"}),
		lag: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "muster_dns_secondary_lag_seconds",
			Help: "How long a configured secondary server has been behind the zone; 0 if it is up to date. Only the leader exports it.",
		}, []string{"secondary", "zone"}),
		kinds: kinds,
		transfers: newCounters(reg, "muster_dns_transfers_total",
			"Zone transfers to secondary servers, by what was sent: full (the whole zone), differences, none (the secondary is up to date).",
			"content", kinds),
	}
	reg.MustRegister(s.serial, s.lag)
	return s
}

// Transferred counts a transfer: "full", "differences" or "none".
func (s *Secondaries) Transferred(content string) {
	if s != nil {
		s.transfers[s.kinds.normalize(content)].Inc()
	}
}

// Set replaces the series of all secondaries.
func (s *Secondaries) Set(all []Secondary) {
	if s == nil {
		return
	}
	s.serial.Reset()
	s.lag.Reset()
	for _, one := range all {
		s.serial.WithLabelValues(one.Address, one.Zone).Set(float64(one.Serial))
		s.lag.WithLabelValues(one.Address, one.Zone).Set(one.Lag)
	}
}

// Updates counts dynamic updates of the DNS zones. A nil Updates does nothing.
type Updates struct {
	results map[string]prometheus.Counter
	kinds   labelSet
}

func newUpdates(reg prometheus.Registerer) *Updates {
	kinds := newLabelSet("made", "refused", "repeated", "failed")
	return &Updates{kinds: kinds, results: newCounters(reg, "muster_dns_updates_total",
		"Dynamic DNS updates that this server answered as the leader: made, refused, repeated (the same message again, which changes nothing) or failed.",
		"result", kinds)}
}

// Answered counts an update: "made", "refused", "repeated" or "failed".
func (u *Updates) Answered(result string) {
	if u != nil {
		u.results[u.kinds.normalize(result)].Inc()
	}
}

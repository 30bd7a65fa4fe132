package metrics

import "github.com/prometheus/client_golang/prometheus"

// Log counts lost log lines. A nil Log counts nothing.
type Log struct{ lost prometheus.Counter }

func newLog(reg prometheus.Registerer) *Log {
	l := &Log{lost: prometheus.NewCounter(prometheus.CounterOpts{
		Name: "muster_log_lines_lost_total",
		Help: "Lines that are missing in the log, because its reader did not keep up or they could not be written.",
	})}
	reg.MustRegister(l.lost)
	return l
}

// Lost counts lines that could not be written.
func (l *Log) Lost(lines int) {
	if l != nil {
		l.lost.Add(float64(lines))
	}
}

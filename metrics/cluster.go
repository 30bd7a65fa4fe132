package metrics

import (
	"math"

	"github.com/prometheus/client_golang/prometheus"
)

// Cluster describes the state of the whole datacenter.
type Cluster struct {
	leader prometheus.Gauge
	backup prometheus.Gauge

	healthy, tolerance prometheus.Gauge
	differs, withdrawn prometheus.Gauge
}

func newCluster(reg prometheus.Registerer, datacenter string) *Cluster {
	c := &Cluster{
		leader: prometheus.NewGauge(prometheus.GaugeOpts{
			Name:        "muster_leader_known",
			Help:        "1 while this agent knows a leader of its datacenter, which the label names, else 0.",
			ConstLabels: prometheus.Labels{"datacenter": datacenter},
		}),
		backup: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "muster_backup_failed",
			Help: "1 if the last backup that snapshot_agent tried on this server failed, else 0.",
		}),
	}
	c.healthy = prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "muster_autopilot_healthy",
		Help: "1 if the leader finds all servers healthy, else 0. NaN on agents that do not lead.",
	})
	c.tolerance = prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "muster_autopilot_failure_tolerance",
		Help: "Servers that may fail while the rest can still elect a leader. NaN on agents that do not lead.",
	})
	c.differs = prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "muster_server_data_differs",
		Help: "1 while this server's data differs from another voter's and no majority has the same, else 0.",
	})
	c.withdrawn = prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "muster_server_withdrawn",
		Help: "1 if this server has withdrawn because its data differs from that of the cluster, else 0.",
	})
	c.NotLeading()
	reg.MustRegister(c.leader, c.backup, c.healthy, c.tolerance, c.differs, c.withdrawn)
	return c
}

// LeaderKnown records whether this agent knows a leader.
func (c *Cluster) LeaderKnown(known bool) { c.leader.Set(boolValue(known)) }

// BackupFailed records whether the last backup failed.
func (c *Cluster) BackupFailed(failed bool) { c.backup.Set(boolValue(failed)) }

// DataDiffers records the result of comparing this server's data with that of the others.
func (c *Cluster) DataDiffers(differs, withdrawn bool) {
	c.differs.Set(boolValue(differs))
	c.withdrawn.Set(boolValue(withdrawn))
}

// Autopilot records the leader's view of the servers' health.
func (c *Cluster) Autopilot(healthy bool, tolerance int) {
	c.healthy.Set(boolValue(healthy))
	c.tolerance.Set(float64(tolerance))
}

// NotLeading clears the autopilot gauges, which only the leader can know.
func (c *Cluster) NotLeading() {
	c.healthy.Set(math.NaN())
	c.tolerance.Set(math.NaN())
}

func boolValue(is bool) float64 {
	if is {
		return 1
	}
	return 0
}

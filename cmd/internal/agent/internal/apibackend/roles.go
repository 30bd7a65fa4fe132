package apibackend

import (
	"fmt"
	"strings"
	"time"

	"muster/catalog/httpapi"
	"muster/catalog/stats"
	"muster/catalog/view"
	"muster/consensus/aclcopy"
	"muster/consensus/divergence"
	"muster/dns/resolve"
	"muster/dns/transfer"
	"muster/metrics"
)

// RoleReporter gathers what only a server or only a client has.
type RoleReporter interface {
	addStats(stats.Values)
	updateGauges(*metrics.Registry)
	// verdictsPausedFor returns how long this agent, as the leader, has declared no node dead. It is 0 without a pause.
	verdictsPausedFor() time.Duration
	// localView returns the view of the local datacenter, or nil on a server.
	localView() *view.View
}

// ClientReporter is the [RoleReporter] of a client.
type ClientReporter struct{ View *view.View }

func (rp ClientReporter) addStats(out stats.Values) {
	s := rp.View.Status()
	out.SetText(stats.FeedServer, s.Server)
	out.SetFlag(stats.FeedConnected, s.Connected)
	out.SetFlag(stats.FromDisk, s.FromDisk)
	out.SetUint(stats.Resyncs, s.Resyncs)

	if s.Trouble != nil {
		out.SetProblem(stats.FeedError, s.Trouble, feedCode(s.Trouble))
	}
}

func (rp ClientReporter) updateGauges(*metrics.Registry) {} // the view updates its own

func (rp ClientReporter) verdictsPausedFor() time.Duration { return 0 }

func (rp ClientReporter) localView() *view.View { return rp.View }

// ServerReporter is the [RoleReporter] of a server.
type ServerReporter struct {
	Operator   *Operator
	Comparison *divergence.Comparison
	Transfer   *transfer.Server
	Copier     *aclcopy.Copier // nil: ACLs are off
}

func (rp *ServerReporter) addStats(out stats.Values) {
	replica := rp.Operator.Replica
	out.AddGroup(stats.RaftGroup, replica.Stats())

	snap := rp.Operator.Node.Snapshot()
	out.SetInt(stats.Level, snap.Level()) // a release that lacks the level cannot start with this data
	out.SetUint(stats.StoredKeys, uint64(snap.Stored().Keys))

	out.SetFlag(stats.Withdrawn, replica.Diverged() != nil)
	if how := rp.Comparison.Difference(); how != "" {
		out.SetText(stats.DifferingServer, how)
	}

	rp.addZones(out)
}

func (rp *ServerReporter) updateGauges(m *metrics.Registry) {
	m.Cluster.DataDiffers(rp.Comparison.Difference() != "", rp.Operator.Replica.Diverged() != nil)
	if servers, err := rp.Operator.Health(); err == nil { // only the leader knows
		m.Cluster.Autopilot(httpapi.Tolerance(servers))
	}
	if rp.Copier != nil {
		m.ACL.SetReplicationLag(rp.Copier.Status().Lag)
	}
	var all []metrics.Secondary
	for _, s := range rp.Transfer.Secondaries() {
		all = append(all, s.Secondary)
	}
	m.Secondaries.Set(all)
}

func (rp *ServerReporter) verdictsPausedFor() time.Duration {
	if !rp.Operator.Replica.IsLeader() {
		return 0
	}
	return rp.Operator.Leader.VerdictsPausedFor()
}

func (rp *ServerReporter) localView() *view.View { return nil }

// addZones describes the DNS zones and their secondaries.
func (rp *ServerReporter) addZones(out stats.Values) {
	out.AddGroup(stats.ZoneGroup, nil)
	if serial, ok := rp.Operator.Node.State.Snapshot().ZoneSerial(); ok {
		out.SetUint(stats.ZoneSerial, uint64(serial))
	}
	if keys := rp.Transfer.Differing(); len(keys) > 0 {
		out.SetText(stats.SettingsDiffer, strings.Join(keys, ", "))
	}

	omissions := rp.Transfer.Omissions()
	addOmissions(out, stats.RecordsLeftOut, omissions.Records)
	addOmissions(out, stats.NamesLeftOut, omissions.Names)

	for _, s := range rp.Transfer.Secondaries() {
		text := fmt.Sprintf("serial %d%s", s.Serial, stats.UpToDateSuffix)
		switch {
		case s.Err != nil:
			text = "error: " + s.Err.Error()
		case s.Signs && s.Lag == 0:
			text = fmt.Sprintf("%snotified of serial %d", stats.SignsPrefix, s.Serial)
		case s.Lag > 0:
			lag := time.Duration(s.Lag * float64(time.Second))
			text = fmt.Sprintf("serial %d, behind for %s", s.Serial, lag.Round(time.Millisecond))
		}
		out.SetText(stats.Secondaries.Item(s.Address+" "+s.Zone), text)
	}
}

func addOmissions(out stats.Values, key stats.Text, list []resolve.Omission) {
	var texts []string
	for _, o := range list {
		texts = append(texts, o.String())
	}

	if len(texts) > 0 {
		out.SetText(key, firstOf(texts))
	}
}

package apibackend

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"muster/catalog/httpapi"
	"muster/catalog/view"
	"muster/consensus/aclcopy"
	"muster/consensus/divergence"
	"muster/dns/resolve"
	"muster/dns/transfer"
	"muster/metrics"
)

// RoleReporter gathers what only a server or only a client has.
type RoleReporter interface {
	addStats(groups map[string]map[string]string)
	updateGauges(*metrics.Registry)
	// verdictsPausedFor returns how long this agent, as the leader, has declared no node dead. It is 0 without a pause.
	verdictsPausedFor() time.Duration
	// localView returns the view of the local datacenter, or nil on a server.
	localView() *view.View
}

// ClientReporter is the [RoleReporter] of a client.
type ClientReporter struct{ View *view.View }

func (rp ClientReporter) addStats(out map[string]map[string]string) {
	s := rp.View.Status()
	out["view"] = map[string]string{
		"server": s.Server, "connected": strconv.FormatBool(s.Connected),
		"from_disk": strconv.FormatBool(s.FromDisk), "resyncs": strconv.FormatUint(s.Resyncs, 10),
	}
	if s.Trouble != nil {
		out["view"]["error"] = s.Trouble.Error()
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

func (rp *ServerReporter) addStats(out map[string]map[string]string) {
	replica, snap := rp.Operator.Replica, rp.Operator.Node.Snapshot()
	out["raft"], out["dns_zone"] = replica.Stats(), rp.zoneStats()
	out["catalog"]["level"] = strconv.Itoa(snap.Level()) // a release that lacks the level cannot start with this data
	out["storage"]["keys"] = strconv.Itoa(snap.Stored().Keys)
	out["differences"]["withdrawn"] = strconv.FormatBool(replica.Diverged() != nil)
	if how := rp.Comparison.Difference(); how != "" {
		out["differences"]["server"] = how
	}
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

// zoneStats describes the DNS zones and their secondaries.
func (rp *ServerReporter) zoneStats() map[string]string {
	out := map[string]string{}
	if serial, ok := rp.Operator.Node.State.Snapshot().ZoneSerial(); ok {
		out["serial"] = strconv.FormatUint(uint64(serial), 10)
	}
	if keys := rp.Transfer.Differing(); len(keys) > 0 {
		out["settings_differ"] = strings.Join(keys, ", ")
	}
	omissions := rp.Transfer.Omissions()
	for key, list := range map[string][]resolve.Omission{"records_left_out": omissions.Records, "names_left_out": omissions.Names} {
		if len(list) > 0 {
			texts := make([]string, len(list))
			for i, o := range list {
				texts[i] = o.String()
			}
			out[key] = firstOf(texts)
		}
	}
	for _, s := range rp.Transfer.Secondaries() {
		text := fmt.Sprintf("serial %d, up to date", s.Serial)
		switch {
		case s.Err != nil:
			text = "error: " + s.Err.Error()
		case s.Signs && s.Lag == 0:
			text = fmt.Sprintf("signs, notified of serial %d", s.Serial)
		case s.Lag > 0:
			text = fmt.Sprintf("serial %d, behind for %s", s.Serial, time.Duration(s.Lag*float64(time.Second)).Round(time.Millisecond))
		}
		out["secondary "+s.Address+" "+s.Zone] = text
	}
	return out
}

package apibackend

import (
	"cmp"
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/acl/auth"
	"muster/catalog/admission"
	"muster/catalog/api"
	"muster/catalog/local"
	"muster/catalog/state"
	"muster/catalog/view"
	"muster/cmd/internal/agent/internal/cluster"
	"muster/cmd/internal/agent/internal/configfiles"
	"muster/cmd/internal/agent/internal/listeners"
	"muster/cmd/internal/logging"
	"muster/consensus/certs"
	"muster/consensus/enroll"
	"muster/consensus/federation"
	"muster/consensus/gossip"
	"muster/consensus/rpc"
	"muster/dns"
	"muster/metrics"
	"muster/probes"
)

// Reporter gathers the state of the agent's components for `muster info`, `muster doctor` and the metrics.
type Reporter struct {
	Build                Build
	Started              time.Time
	Node                 *cluster.Node
	MissingAddress       func() string // why the agent has no address for the cluster, or ""
	Role                 RoleReporter
	Forwarder            *rpc.Forwarder
	Renewer              *enroll.Renewer // nil: the agent has not enrolled
	Views                *federation.Views
	Store                *local.Store
	Syncer               *local.Syncer
	Probes               *probes.Runner
	Sources              *Sources
	Files                *configfiles.Status
	DNS                  *dns.Handler   // nil: DNS is off
	Enforcer             *auth.Enforcer // nil: ACLs are off
	HTTPSCerts, DNSCerts *certs.Store   // nil: none
	Metrics              *metrics.Registry
	Admission            *admission.Control
	LogCopies            *logging.Copies // nil: none
	Listeners            *listeners.Keeper
}

// Stats returns the figures of `muster info`, by group. They use Consul's names where those exist.
func (rp *Reporter) Stats() map[string]map[string]string {
	cfg := rp.Node.Config()
	index := rp.Node.State.Applied()
	out := map[string]map[string]string{
		"agent": {
			"services": strconv.Itoa(len(rp.Store.Instances())),
			"checks":   strconv.Itoa(len(rp.Store.Checks())),
		},
		"build": {"version": rp.Build.Version, "revision": rp.Build.Revision, "built": rp.Build.Date},
		"consul": { // the group name that tools expect
			"server":            strconv.FormatBool(cfg.Server),
			"bootstrap":         strconv.FormatBool(cfg.Bootstrap),
			"leader":            strconv.FormatBool(rp.Node.IsLeader()),
			"leader_addr":       rp.Forwarder.Leader(),
			"known_datacenters": strconv.Itoa(len(rp.Node.Datacenters())),
		},
		"catalog": {
			"index": strconv.FormatUint(index, 10),
			"ready": strconv.FormatBool(rp.Node.Ready()),
			"age":   rp.Node.Age().Round(time.Millisecond).String(),
		},
		"address":     rp.addressStats(),
		"config":      rp.Files.Stats(),
		"callers":     rp.callerStats(),
		"storage":     rp.storageStats(),
		"differences": rp.differenceStats(),
		"serf_lan":    memberStats(rp.Node.LAN),
		"runtime": {
			"arch": runtime.GOARCH, "os": runtime.GOOS, "version": runtime.Version(),
			"cpu_count": strconv.Itoa(runtime.NumCPU()), "goroutines": strconv.Itoa(runtime.NumGoroutine()),
			"uptime": time.Since(rp.Started).Round(time.Second).String(),
		},
	}
	rp.Role.addStats(out)
	if kept := rp.Node.KeptLevel(); kept > 0 {
		out["catalog"]["max_level"] = strconv.Itoa(kept)
		out["catalog"]["newest_level"] = strconv.Itoa(catalog.Level)
	}
	if servers := rp.Node.LevelWaitsFor(); len(servers) > 0 {
		out["catalog"]["level_waits_for"] = strings.Join(servers, ", ")
	}
	addHoldsAndConflicts(out["catalog"], rp.Node.State.Snapshot(), cfg.NodeName)
	addLoopbackOnly(out["agent"], rp.Probes, rp.Node.State.Snapshot(), cfg.NodeName)
	if n := len(rp.Store.TagChecks()); n > 0 {
		out["agent"]["tag_checks"] = strconv.Itoa(n)
	}
	if err := rp.Store.Unsaved(); err != nil {
		out["agent"]["unsaved"] = err.Error()
	}
	if problems := rp.LogCopies.Problems(); len(problems) > 0 {
		out["log"] = problems
	}
	if missing := rp.Listeners.Missing(); len(missing) > 0 {
		out["not_listening"] = missing
	}
	if n := rp.excluded(); n > 0 {
		out["catalog"]["uncommitted"] = strconv.Itoa(n)
	}
	if paused := rp.Role.verdictsPausedFor(); paused > 0 {
		out["serf_lan"]["verdicts_paused"] = paused.Round(time.Millisecond).String()
	}
	if rp.DNS != nil {
		if err := rp.DNS.Recursors().HostsFileError(); err != nil {
			out["config"]["hosts_file_error"] = err.Error()
		}
		if err := rp.DNS.Recursors().FileError(); err != nil {
			out["config"]["recursor_file_error"] = err.Error()
		}
		if records := rp.DNS.NotConfirmed(); len(records) > 0 {
			out["dnssec"] = map[string]string{"not_confirmed": firstOf(records)}
		}
	}
	if rp.Enforcer != nil {
		out["acl"] = rp.Enforcer.Stats(rp.Node.State.Snapshot(), cfg.NodeName, rp.Syncer.Refusals())
		rp.Enforcer.NoteGoneTokens(out["acl"], rp.Node.State.Snapshot(), cfg.NodeName, rp.Store.ServiceTokens())
	}
	if rp.Node.WAN != nil {
		out["serf_wan"] = memberStats(rp.Node.WAN)
	}
	tls := map[string]string{}
	for listener, store := range map[string]*certs.Store{"server_port": rp.Node.Certs, "https": rp.HTTPSCerts, "dns": rp.DNSCerts} {
		if store != nil {
			tls[listener+"_expires"] = store.Expiry().UTC().Format(time.RFC3339)
			if store.Early() {
				tls[listener+"_not_before"] = store.Start().UTC().Format(time.RFC3339)
			}
		}
	}
	if r := rp.Renewer; r != nil {
		tls["renews"] = "true"
		if err := rp.Node.Refusal.Err(); err != nil {
			tls["refusal"] = err.Error()
		}
		if err := r.Failure(); err != nil {
			tls["renewal_error"] = strings.ReplaceAll(err.Error(), "\n", "; ")
		}
	}
	if clocks := rp.clockStats(); len(clocks) > 0 {
		out["clocks"] = clocks
	}
	if len(tls) > 0 {
		out["tls"] = tls
	}
	return out
}

// clockStats says how far the clock of each other server is ahead of this agent's, by name.
func (rp *Reporter) clockStats() map[string]string {
	out := map[string]string{}
	for address, ahead := range rp.Node.Clock.Others() {
		out[cmp.Or(rp.Node.ServerNamed(address), address)] = ahead.Round(time.Millisecond).String()
	}
	return out
}

// addressStats says which address the agent has in the cluster and why, or why it has none.
func (rp *Reporter) addressStats() map[string]string {
	if why := rp.MissingAddress(); why != "" {
		return map[string]string{"missing": why, "waits": strconv.FormatBool(rp.Node.Config().Waits())}
	}

	cfg := rp.Node.Config()
	if choice := cfg.AddrChoice; choice != nil && choice.Addr.IsValid() {
		return map[string]string{"address": choice.Addr.String(), "reason": choice.Why}
	}
	return map[string]string{"address": cfg.AdvertiseAddr.String()}
}

// addHoldsAndConflicts counts the held instances of a node, and names the conflicts of exclusive tags as the metrics do.
func addHoldsAndConflicts(stats map[string]string, snap *state.Snapshot, node string) {
	held := 0
	for _, i := range snap.InstancesOn(node) {
		if snap.HoldCheck(node, i.ID) != nil {
			held++
		}
	}
	if held > 0 {
		stats["held_here"] = strconv.Itoa(held)
	}
	var conflicts []string
	for _, c := range tagConflicts(snap) {
		conflicts = append(conflicts, fmt.Sprintf("%s has %q of %s, and %s claims it too", c.Holder, c.Tag, c.Service, c.Rival))
	}
	if len(conflicts) > 0 {
		stats["tag_conflicts"] = firstOf(conflicts)
	}
}

// excluded counts the instances that DNS leaves out, wholly or for a tag, on evidence that the catalog lacks.
func (rp *Reporter) excluded() int {
	instances := map[state.RowRef]bool{}
	for _, x := range rp.Node.Overlay.Exclusions() {
		instances[state.RowRef{Node: x.Node, ServiceID: x.ID}] = true
	}
	return len(instances)
}

// firstOf joins the first few texts of a list.
func firstOf(texts []string) string {
	const shown = 5
	if len(texts) > shown {
		return strings.Join(texts[:shown], "; ") + "; and more"
	}
	return strings.Join(texts, "; ")
}

// differenceStats reports differences found in this agent's copies of catalogs.
func (rp *Reporter) differenceStats() map[string]string {
	out := map[string]string{}
	var count uint64
	var last time.Time
	for i, dc := range rp.Node.Datacenters() {
		v := rp.Role.localView()
		if i > 0 {
			v, _ = rp.Views.View(dc)
		}
		if v == nil {
			continue
		}
		s := v.Status()
		if count += s.Differences; s.LastDifference.After(last) {
			last = s.LastDifference
			out["last_copy"], out["last_copy_age"] = dc, time.Since(last).Round(time.Second).String()
		}
		if s.Difference != nil {
			out["copy"] = fmt.Sprintf("%s: %v", dc, s.Difference)
		}
	}
	out["copies"] = strconv.FormatUint(count, 10)
	return out
}

// datacenters returns the state of the remote datacenters as this agent sees it, by name.
func (rp *Reporter) datacenters() map[string]api.OtherDatacenter {
	var members []gossip.Member
	if rp.Node.WAN != nil {
		members = rp.Node.WAN.Members()
	}
	out := map[string]api.OtherDatacenter{}
	for _, dc := range rp.Views.Nearest()[1:] {
		var copied view.Status
		if v, held := rp.Views.View(dc); held {
			copied = v.Status()
		}
		out[dc] = datacenterState(dc, members, copied, rp.Node.Config().DNSConfig().StaleAfter, rp.Started)
	}
	return out
}

// datacenterState summarizes a datacenter from its gossip members and the local copy of its catalog. It counts as lost
// when the copy is older than staleAfter. Without a copy, the age is measured from began.
func datacenterState(dc string, members []gossip.Member, copied view.Status, staleAfter time.Duration, began time.Time) api.OtherDatacenter {
	var out api.OtherDatacenter
	for _, m := range members {
		if !catalog.EqualFold(m.Datacenter, dc) || m.Status == gossip.Left {
			continue
		}
		out.Servers++
		if m.Status == gossip.Alive {
			out.Alive++
		}
	}
	since := began
	if copied.Ready {
		out.CopyIndex, out.CopyAge = copied.Index, copied.Age.Round(time.Millisecond).String()
		since = time.Now().Add(-copied.Age)
	}
	if time.Since(since) > staleAfter {
		since = since.Round(time.Second).UTC()
		out.LostSince = &since
	}
	return out
}

func memberStats(p *gossip.Pool) map[string]string {
	count := map[gossip.Status]int{}
	members := p.Members()
	for _, m := range members {
		count[m.Status]++
	}
	out := map[string]string{
		"members": strconv.Itoa(len(members)), "alive": strconv.Itoa(count[gossip.Alive]),
		"failed": strconv.Itoa(count[gossip.Failed]), "left": strconv.Itoa(count[gossip.Left]),
	}
	if err := p.JoinError(); err != nil {
		out["join_error"] = err.Error()
	}
	if a := p.ForeignAgent(); a != nil {
		kind := "refused_client"
		if a.Server {
			kind = "refused_server"
		}
		out[kind] = a.Reason
	}
	return out
}

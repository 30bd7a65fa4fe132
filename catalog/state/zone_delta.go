package state

import (
	"maps"
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/dynamic"
	"muster/catalog/health"
	"muster/catalog/internal/packed"
)

// zoneBefore remembers the DNS-relevant state of each row before a log entry writes it. Comparing afterwards shows
// whether the zones changed. Most writes, such as a check's output, change no record.
type zoneBefore struct {
	instances map[RowRef]dnsView
	nodes     map[string]*catalog.Node           // nil: did not exist
	services  map[string]struct{}                // services whose guards changed the answers
	records   map[dynamic.Name][]*dynamic.Record // dynamic records
}

// dnsView is what DNS answers use of one instance.
type dnsView struct {
	*catalog.Instance // nil: not in the answers
	node              *catalog.Node
	health            health.Instance
	// notCritical says that it passes or warns, answered or not. That keeps when_all_critical of the others from applying.
	notCritical bool
	claims      *catalog.Instance // the stored row, answered or not; it shadows dynamic records
	serverRank  health.ServerRank
}

// ZoneDelta names the rows whose DNS records may have changed.
type ZoneDelta struct {
	Instances []RowRef // CheckID is empty
	Nodes     []string
	Services  []string       // stands for all their instances
	Records   []dynamic.Name // owner names whose dynamic records changed
}

func (p *ZoneDelta) empty() bool {
	return len(p.Instances)+len(p.Nodes)+len(p.Services)+len(p.Records) == 0
}

// Add merges another delta into p.
func (p *ZoneDelta) Add(o ZoneDelta) {
	p.Instances, p.Nodes, p.Services = append(p.Instances, o.Instances...), append(p.Nodes, o.Nodes...), append(p.Services, o.Services...)
	p.Records = append(p.Records, o.Records...)
}

// beforeInstanceWrite runs before an instance is written or removed.
func beforeInstanceWrite(t *tx, i *catalog.Instance, _ bool) { t.noteInstance(i.Node, i.ID) }

// beforeNodeWrite runs before a node is written or removed.
func beforeNodeWrite(t *tx, n *catalog.Node, gone bool) {
	old := t.node(n.Name)
	if _, known := t.zoneBefore.nodes[catalog.Fold(n.Name)]; !known {
		if t.zoneBefore.nodes == nil {
			t.zoneBefore.nodes = map[string]*catalog.Node{}
		}
		t.zoneBefore.nodes[catalog.Fold(n.Name)] = old
	}
	if old != nil && (gone || !sameInDNS(old, n)) {
		t.noteInstancesOn(n.Name)
	}
}

// beforeCheckWrite runs before a check is written or removed.
func beforeCheckWrite(t *tx, c *catalog.Check, gone bool) {
	old := t.check(c.Node, c.ID)
	if old != nil && !gone && !changesHealth(old, c) {
		return
	}
	for _, k := range []*catalog.Check{old, c} {
		switch {
		case k == nil:
		case k.ServiceID != "":
			t.noteInstance(k.Node, k.ServiceID)
		default:
			t.noteInstancesOn(k.Node)
		}
	}
}

// changesHealth reports whether a new version of a check may change the health of an instance.
func changesHealth(old, c *catalog.Check) bool {
	return old.Status != c.Status || old.ServiceID != c.ServiceID || !health.SameConditionInDNS(old, c)
}

// beforeTransitionWrite runs before a health transition is written or removed. The effect of a plain failure already
// shows in the instance's dnsView.
func beforeTransitionWrite(t *tx, r *catalog.HealthTransition, _ bool) {
	if old := t.transition(r.Node, r.ID); !r.Failed || old != nil && !old.Failed || t.braked(r.Service) {
		t.noteService(r.Service)
	}
}

// beforeRecordWrite runs before a dynamic record is written or removed.
func beforeRecordWrite(t *tx, r *dynamic.Record, _ bool) {
	if _, known := t.zoneBefore.records[r.Owner]; known {
		return
	}
	if t.zoneBefore.records == nil {
		t.zoneBefore.records = map[dynamic.Name][]*dynamic.Record{}
	}
	t.zoneBefore.records[r.Owner] = slices.Collect(t.records.rows(byID, recordsAt(r.Owner)))
}

// sameData reports whether two versions of a record are equal in DNS, regardless of who wrote them and when.
func sameData(a, b *dynamic.Record) bool { return a == b || a.TTL == b.TTL && a.ID.Compare(&b.ID) == 0 }

func beforeBrakeWrite(t *tx, b *catalog.Brake, _ bool) { t.noteService(b.Service) }

func (t *tx) noteService(name string) {
	if t.zoneBefore.services == nil {
		t.zoneBefore.services = map[string]struct{}{}
	}
	t.zoneBefore.services[catalog.Fold(name)] = struct{}{}
}

func (t *tx) noteInstancesOn(node string) {
	if !t.memo.firstTime(notingDNSViews, node, "") {
		return
	}

	for i := range t.instances.packed.rows(byID, instancesOn(node)) {
		t.noteInstance(node, i.Key(packed.InstanceID))
	}
}

// noteInstance remembers an instance's dnsView from before the log entry.
func (t *tx) noteInstance(node, id string) {
	key := RowRef{Node: catalog.Fold(node), ServiceID: id}
	if _, known := t.zoneBefore.instances[key]; known {
		return
	}
	if t.zoneBefore.instances == nil {
		t.zoneBefore.instances = map[RowRef]dnsView{}
	}
	t.zoneBefore.instances[key] = t.dnsViewOf(node, id)
}

// dnsViewOf reads only committed rows and replicated settings, so that all servers move the serial at the same entries.
// The guards' rows are left out: their writes mark the whole service.
func (t *tx) dnsViewOf(node, id string) dnsView {
	i := t.instance(node, id)
	if i == nil {
		return dnsView{}
	}
	is := t.healthOf(i)
	s := dnsView{claims: i, notCritical: is.Status.Healthy()}
	if t.level < catalog.LevelHealth { // older servers compare less
		s.notCritical = false
		if is.Agent != "" {
			is.Agent = health.Unheard
		}
	}
	// A server in warning stays in the NS records, and any other may be the last.
	server := catalog.EqualFold(i.Name, catalog.ServersService)
	mayBeIn := health.MayBeIn(is, health.Settings{OnlyPassing: t.zone.Settings.OnlyPassing && !server})
	if server && t.level >= catalog.LevelNameServers {
		mayBeIn = true
		s.serverRank = health.RankServer(t.checksFor(i))
	}
	if mayBeIn {
		s.Instance, s.node, s.health = i, t.node(node), is
	}
	return s
}

// sameRecords reports whether two views give the same records.
func (s dnsView) sameRecords(o dnsView, settings *catalog.ZoneSettings) bool {
	a, b := s.Instance, o.Instance
	if a == nil || b == nil {
		return a == b && s.notCritical == o.notCritical && (!s.notCritical || catalog.EqualFold(s.claims.Name, o.claims.Name))
	}
	if s.serverRank != o.serverRank || s.health.Grade != o.health.Grade {
		return false
	}
	// With only_passing, a server in warning is still in the NS records, but not in the answers for its service.
	byStatus := settings.Sums == nil || settings.OnlyPassing || a.Guard != nil || b.Guard != nil
	if s.health.Agent != o.health.Agent || s.weight() != o.weight() || s.health.Status != o.health.Status && byStatus {
		return false
	}
	if a == b && s.node == o.node {
		return true
	}
	return catalog.EqualFold(a.Name, b.Name) && slices.Equal(a.Tags, b.Tags) && a.Address == b.Address && a.Port == b.Port && slices.Equal(a.Ports, b.Ports) &&
		maps.Equal(a.TaggedAddresses, b.TaggedAddresses) && a.DNS.Equal(b.DNS) && a.Guard.Equal(b.Guard) &&
		(settings.Sums != nil && !settings.Meta || maps.Equal(a.Meta, b.Meta)) && s.node != nil && o.node != nil && sameInDNS(s.node, o.node)
}

// sameClaims reports whether two views shadow the same names and addresses of dynamic records.
func (s dnsView) sameClaims(o dnsView) bool {
	a, b := s.claims, o.claims
	if a == nil || b == nil {
		return a == b
	}
	return a == b || catalog.EqualFold(a.Name, b.Name) && slices.Equal(a.Tags, b.Tags) && a.Address == b.Address && maps.Equal(a.TaggedAddresses, b.TaggedAddresses)
}

func (s dnsView) weight() int {
	if s.health.Status == catalog.Warning {
		return s.Weights.Warning
	}
	return s.Weights.Passing
}

// sameInDNS reports whether two versions of a node have the same name and DNS addresses.
func sameInDNS(n *catalog.Node, o *catalog.Node) bool {
	return n.Name == o.Name && n.Address == o.Address &&
		n.TaggedAddresses[catalog.TaggedLANIPv4] == o.TaggedAddresses[catalog.TaggedLANIPv4] && n.TaggedAddresses[catalog.TaggedLANIPv6] == o.TaggedAddresses[catalog.TaggedLANIPv6]
}

// zoneDelta returns what the current log entry changed in the zones, in the same order on all servers. It resets the
// tracking for the next entry.
func (t *tx) zoneDelta() (p ZoneDelta) {
	if t.zone == nil || len(t.zoneBefore.instances)+len(t.zoneBefore.nodes)+len(t.zoneBefore.services)+len(t.zoneBefore.records) == 0 {
		return p
	}
	for key, was := range t.zoneBefore.instances {
		is := t.dnsViewOf(key.Node, key.ServiceID)
		if !was.sameRecords(is, &t.zone.Settings) || t.records.len() > 0 && !was.sameClaims(is) {
			p.Instances = append(p.Instances, key)
		}
	}
	for name, was := range t.zoneBefore.nodes {
		if is := t.node(name); is != was && (is == nil || was == nil || !sameInDNS(was, is) || !maps.Equal(was.Meta, is.Meta)) {
			p.Nodes = append(p.Nodes, name)
		}
	}
	p.Services = slices.Sorted(maps.Keys(t.zoneBefore.services))
	for name, was := range t.zoneBefore.records {
		if !slices.EqualFunc(was, slices.Collect(t.records.rows(byID, recordsAt(name))), sameData) {
			p.Records = append(p.Records, name)
		}
	}
	slices.Sort(p.Records)
	slices.SortFunc(p.Instances, func(a, b RowRef) int { return strings.Compare(a.Node+"\x00"+a.ServiceID, b.Node+"\x00"+b.ServiceID) })
	slices.Sort(p.Nodes)
	clear(t.zoneBefore.instances)
	clear(t.zoneBefore.nodes)
	clear(t.zoneBefore.services)
	clear(t.zoneBefore.records)
	return p
}

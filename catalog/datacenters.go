package catalog

import (
	"slices"
	"time"
)

// Datacenters is the replicated list of remote datacenters and their failover settings. The leader keeps Known in line
// with gossip, and operators set Stopped. All agents of a datacenter use the same list. It must not be modified.
type Datacenters struct {
	// Known lists the remote datacenters, nearest first. An unreachable one stays listed.
	Known []Datacenter
	// Stopped lists the datacenters that are excluded from failover. If it includes the local one, the others do not
	// fail over to it.
	Stopped []StoppedFailover `json:",omitempty"`
	// ModifyIndex is the raft index of the last change.
	ModifyIndex uint64
}

// Datacenter describes a remote datacenter.
type Datacenter struct {
	Name string
	// Servers lists its WAN pool members that have not left, alive or failed. The datacenter is removed with the last
	// one. Gossip forgets failed members after a while, but this list keeps them.
	Servers []string `json:",omitempty"`
	// RTT is the median round-trip time from the leader to the servers, or 0 if not measured yet. Small changes are
	// ignored, which keeps the order stable.
	RTT time.Duration `json:",omitempty"`
	// Lineage identifies the history of its catalog. It is zero until a server reports it.
	Lineage Lineage
	// Others lists servers that use the name but have a different history. They are neither followed nor queried.
	Others []OtherServer `json:",omitempty"`
}

// OtherServer is a server whose history differs from that of the datacenter it claims to belong to.
type OtherServer struct {
	Name    string
	Lineage Lineage
	// Leader is the host:port of the server's leader. With a leader, the server belongs to a second live cluster.
	// Without one, it is left over from an earlier history.
	Leader string `json:",omitempty"`
}

// StoppedFailover is a datacenter that prepared queries do not fail over to.
type StoppedFailover struct {
	Datacenter string
	Reason     string `json:",omitempty"`
}

// MaxDatacenters bounds the number of remote datacenters. Any member of the WAN pool can add some.
const MaxDatacenters = 64

// SetDatacenters replaces the list of remote datacenters. The stored list's ModifyIndex must equal Index (0 if never
// set), or the Result is not OK. A removed datacenter also loses its failover exclusion. It requires level 2.
type SetDatacenters struct {
	Known []Datacenter
	Index uint64
}

// SetFailover excludes a datacenter from failover, or includes it again. It requires level 2.
type SetFailover struct {
	Datacenter string
	Stopped    bool   `json:",omitempty"`
	Reason     string `json:",omitempty"`
}

func (*SetDatacenters) kind() kind { return kindSetDatacenters }
func (*SetFailover) kind() kind    { return kindSetFailover }

func applySetDatacenters(t *tx, c *SetDatacenters) (Result, error) {
	if len(c.Known) > MaxDatacenters {
		return Result{}, Errorf(TooLarge, "%d datacenters, the limit is %d", len(c.Known), MaxDatacenters)
	}
	var old Datacenters
	if t.datacenters != nil {
		old = *t.datacenters
	}
	if old.ModifyIndex != c.Index {
		return Result{}, nil
	}
	stopped := slices.DeleteFunc(slices.Clone(old.Stopped), func(s StoppedFailover) bool {
		return old.Find(s.Datacenter) != nil && !slices.ContainsFunc(c.Known, func(d Datacenter) bool { return EqualFold(d.Name, s.Datacenter) })
	})
	t.setDatacenters(c.Known, stopped)
	return Result{OK: true}, nil
}

func applySetFailover(t *tx, c *SetFailover) (Result, error) {
	if err := ValidServiceName(c.Datacenter); err != nil {
		return Result{}, Errorf(Invalid, "datacenter: %q is not the name of a datacenter", c.Datacenter)
	}
	if err := ValidText(c.Reason); err != nil {
		return Result{}, err
	}
	old := t.datacenters
	if old == nil { // a list created here would claim that there are no remote datacenters
		return Result{}, Errorf(Unavailable, "the leader has not listed the datacenters yet; try again")
	}
	stopped := slices.DeleteFunc(slices.Clone(old.Stopped), func(s StoppedFailover) bool { return EqualFold(s.Datacenter, c.Datacenter) })
	if c.Stopped {
		if len(stopped) > MaxDatacenters {
			return Result{}, Errorf(TooLarge, "%d datacenters are out of failover, which is the limit", len(stopped))
		}
		stopped = append(stopped, StoppedFailover{Fold(c.Datacenter), c.Reason})
	}
	t.setDatacenters(old.Known, stopped)
	return Result{OK: true}, nil
}

func (t *tx) setDatacenters(known []Datacenter, stopped []StoppedFailover) {
	t.datacenters = &Datacenters{Known: known, Stopped: stopped, ModifyIndex: t.index}
	t.notify(watchDatacenters())
}

// Datacenters returns the replicated list of remote datacenters. It is nil before level 2.
func (s *Snapshot) Datacenters() (*Datacenters, QueryIndex) {
	m := QueryIndex{Index: max(1, s.versionIndex(resRestored)), Changed: s.watch(watchDatacenters())}
	if s.datacenters != nil {
		m.Index = max(m.Index, s.datacenters.ModifyIndex)
	}
	return s.datacenters, m
}

// Find returns the remote datacenter with the given name, or nil.
func (d *Datacenters) Find(name string) *Datacenter {
	if d != nil {
		for i := range d.Known {
			if EqualFold(d.Known[i].Name, name) {
				return &d.Known[i]
			}
		}
	}
	return nil
}

// StoppedFor returns why a datacenter is excluded from failover. ok is false if it is not excluded.
func (d *Datacenters) StoppedFor(name string) (reason string, ok bool) {
	if d != nil {
		for _, s := range d.Stopped {
			if EqualFold(s.Datacenter, name) {
				return s.Reason, true
			}
		}
	}
	return "", false
}

package kubernetes

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/catalog/source"
	"muster/catalog/state"
)

// Cluster is what any agent knows about the copy of a cluster.
type Cluster struct {
	Name string
	Node string // holds its instances
	// Confirmed is when the rows were last known to be current. It is zero if that is unknown.
	Confirmed time.Time
	// Lapse says why no agent keeps the rows current. It is empty while one does.
	Lapse   string
	Refused Refusals
	// Distrusted are the Kubernetes nodes whose silence the writer ignores.
	Distrusted []string

	uid         string
	renamedTo   string // the name under which an agent copies the same cluster, if this copy has lapsed
	neverCopied bool
}

// Clusters returns all clusters that have rows in a catalog.
func Clusters(snap *state.Snapshot, now time.Time) (all []Cluster) {
	for _, n := range snap.NodesWithPrefix(nodeName("")) {
		if name := clusterOf(n); name != "" {
			l := readLease(snap, name)
			all = append(all, Cluster{
				Name: name, Node: n.Name, Confirmed: l.Confirmed, Lapse: l.lapse(snap, now),
				Refused: l.Refused, Distrusted: l.Distrusted,
				uid: l.ClusterUID, neverCopied: l.Confirmed.IsZero() && len(snap.InstancesOn(n.Name)) == 0,
			})
		}
	}
	for i := range all {
		old := &all[i]
		at := slices.IndexFunc(all, func(c Cluster) bool { return c.uid == old.uid && c.Lapse == "" })
		if old.Lapse != "" && old.uid != "" && at >= 0 {
			old.renamedTo = all[at].Name
			old.Lapse += fmt.Sprintf(". The same cluster is now copied as %s. If %s is its old name, remove that copy: %s", old.renamedTo, old.Name, removalCommand(old.Name))
		}
	}
	return all
}

// Copies implements [source.Source].
func (s *Source) Copies(snap *state.Snapshot, now time.Time) (all []source.Copy) {
	for _, c := range Clusters(snap, now) {
		all = append(all, c.report(now))
	}
	return all
}

func (c Cluster) report(now time.Time) source.Copy {
	out := source.Copy{Kind: Kind, Name: c.Name, Node: c.Node, Age: c.Age(now)}
	for _, r := range c.Refused {
		text := fmt.Sprintf("the copy of the Kubernetes cluster %s %s", c.Name, r)
		out.Refused = append(out.Refused, source.Refusal{Service: r.Name, Text: text})
	}
	switch {
	case c.Lapse != "":
		out.Error, out.Since, out.Outdated = c.Lapse, c.Confirmed, c.Warning(now)
	case len(c.Refused) > 0:
		first := slices.MinFunc(c.Refused, func(a, b Refusal) int { return a.Since.Compare(b.Since) })
		out.Error, out.Since = c.Refused.String(), first.Since
	}

	if c.Lapse == "" && len(c.Distrusted) > 0 {
		out.Notes = []source.Note{{Text: c.describeDistrust()}}
	}
	return out
}

func (c Cluster) describeDistrust() string {
	nodes := strings.Join(c.Distrusted, ", ")
	if len(c.Distrusted) == maxDistrusted {
		nodes += "; the log of the writing agent may name more"
	}
	return fmt.Sprintf("nodes of the Kubernetes cluster %s did not answer on port %d for a minute in total, "+
		"although they were ready. If one of them dies within the next hour, its pods stay in DNS until Kubernetes notices: %s",
		c.Name, knockPort, nodes)
}

// removalCommand returns the shell command that removes the copy of a cluster.
func removalCommand(cluster string) string {
	return fmt.Sprintf(`for node in %s %s; do curl -X PUT -H "X-Consul-Token: $TOKEN" -d "{\"Node\": \"$node\"}" 127.0.0.1:8500/v1/catalog/deregister; done`,
		nodeName(cluster), leaseNodeName(cluster))
}

// Age returns how long the rows may have been outdated. It is 0 while they are current and before the first copy, and
// centuries if it is unknown.
func (c Cluster) Age(now time.Time) time.Duration {
	if c.Lapse == "" || c.neverCopied {
		return 0
	}
	return max(now.Sub(c.Confirmed), 0)
}

// Warning tells an operator how old the rows are, and why. The cluster must have a Lapse.
func (c Cluster) Warning(now time.Time) string {
	age := "are of unknown age"
	switch {
	case c.neverCopied:
		age = "have not been copied yet"
	case !c.Confirmed.IsZero():
		age = fmt.Sprintf("were last known to be current %s ago", c.Age(now).Round(time.Second))
	}
	return fmt.Sprintf("the instances of the Kubernetes cluster %s %s: %s", c.Name, age, c.Lapse)
}

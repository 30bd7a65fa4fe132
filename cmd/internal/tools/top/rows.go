package top

import (
	"cmp"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/api"
)

// level is a status. An instance has the highest level of its checks, so maintenance hides a failure: whoever works on
// an instance may stop it.
type level int

const (
	passing level = iota
	warning
	critical
	maintenance
	numLevels
)

func (l level) String() string {
	return [...]string{"passing", "warning", "critical", "maintenance"}[l]
}

// byUrgency has the levels in the order in which lists show them.
var byUrgency = []level{critical, warning, maintenance, passing}

// urgentFirst orders two levels as byUrgency does.
func urgentFirst(a, b level) int {
	return cmp.Compare(slices.Index(byUrgency, a), slices.Index(byUrgency, b))
}

// levelOf parses a status. An unknown one counts as critical.
func levelOf(status string) level {
	switch status {
	case "passing":
		return passing
	case "warning":
		return warning
	}
	return critical
}

// changeTime says when the health of something last changed.
type changeTime struct {
	index uint64    // catalog index
	at    time.Time // when top saw it; zero if that was before top started
}

func (t *changeTime) advance(to changeTime) {
	if to.index >= t.index {
		*t = to
	}
}

// node is a node with its instances and checks.
type node struct {
	name, address string
	created       uint64               // create index; distinguishes it from an earlier node of the same name
	instances     map[string]*instance // by ID
	checks        map[string]*check    // by ID, including those of instances
	own           map[string]*check    // of the node itself
	level         level                // of the node itself
	count         [numLevels]int       // instances per level
}

type instance struct {
	changeTime
	node    *node
	service *service
	id      string
	created uint64 // create index
	address string // empty if it uses the node's
	port    int
	checks  map[string]*check // without those of its node
	level   level             // the worst of its checks and its node's
}

// key identifies an instance in the cluster.
func (i *instance) key() string { return fold(i.node.name) + "\x00" + i.id }

// service groups the instances with one name.
type service struct {
	changeTime
	name      string
	instances map[*instance]bool
	count     [numLevels]int // instances per level
	answer    answer
}

func (s *service) key() string { return fold(s.name) }

func (s *service) level() level {
	switch {
	case s.harm() > 0:
		return critical
	case s.answer.remark != "":
		return warning
	}

	for _, l := range byUrgency {
		if s.count[l] > 0 {
			return l
		}
	}
	return passing
}

// share returns a number of the service's instances as a part of all. Those in maintenance do not count, so a service
// whose other instances are all critical ranks as down.
func (s *service) share(n int) float64 {
	inService := len(s.instances) - s.count[maintenance]
	if inService == 0 {
		return 0
	}
	return float64(n) / float64(inService)
}

// check is a health check of a node or of an instance.
type check struct {
	id, name, output string
	serviceID        string // empty for a node check
	level            level
	index            uint64
}

func (c *check) label() string {
	if c.name == "" {
		return c.id
	}
	return c.name
}

func checkOf(row *api.HealthCheck) *check {
	c := &check{id: row.CheckID, name: row.Name, output: row.Output, serviceID: row.ServiceID, level: levelOf(row.Status), index: row.ModifyIndex}

	origin := catalog.OriginOfCheck(row.CheckID, row.ServiceID)
	if origin == catalog.FromMaintenance || origin == catalog.FromHold {
		c.level = maintenance
		c.output = cmp.Or(row.Notes, row.Output) // the notes have the reason
	}
	return c
}

// worst returns the worst level among from and checks.
func worst(from level, checks map[string]*check) level {
	for _, c := range checks {
		from = max(from, c.level)
	}
	return from
}

// endpoint returns an instance's address, with its port if it has one.
func (i *instance) endpoint() string {
	host := i.address
	if host == "" {
		host = i.node.address
	}
	if i.port == 0 {
		return host
	}
	return net.JoinHostPort(host, strconv.Itoa(i.port))
}

// newestFirst orders by most recent change.
func newestFirst(a, b changeTime) int {
	return cmp.Or(b.at.Compare(a.at), cmp.Compare(b.index, a.index))
}

// sorted returns the services that pass the filters, by the harm to their users: the share of lost instances, then
// the share of those in warning. So services that are down come first. Those in maintenance follow all that fail.
func (c *cluster) sorted(keep func(string) bool, failing bool) []*service {
	out := make([]*service, 0, len(c.services))
	for _, s := range c.services {
		if (!failing || s.level() > passing) && keep(s.name) {
			out = append(out, s)
		}
	}
	slices.SortFunc(out, func(a, b *service) int {
		return cmp.Or(cmp.Compare(b.harm(), a.harm()), cmp.Compare(b.share(b.count[warning]), a.share(a.count[warning])),
			urgentFirst(a.level(), b.level()), newestFirst(a.changeTime, b.changeTime), strings.Compare(a.name, b.name))
	})
	return out
}

// failingNodes returns the nodes that have several critical instances, those with the most first.
func (c *cluster) failingNodes() []*node {
	var out []*node
	for _, n := range c.nodes {
		if n.count[critical] > 1 {
			out = append(out, n)
		}
	}
	slices.SortFunc(out, func(a, b *node) int {
		return cmp.Or(cmp.Compare(b.count[critical], a.count[critical]), strings.Compare(a.name, b.name))
	})
	return out
}

// sorted returns the instances that pass the filters, worst first. s may be nil.
func (s *service) sorted(keep func(string) bool, failing bool) []*instance {
	if s == nil {
		return nil
	}
	out := make([]*instance, 0, len(s.instances))
	for i := range s.instances {
		if (!failing || i.concern() > passing) && keep(i.id+" "+i.node.name+" "+i.endpoint()) {
			out = append(out, i)
		}
	}
	slices.SortFunc(out, func(a, b *instance) int {
		return cmp.Or(
			urgentFirst(a.concern(), b.concern()),
			newestFirst(a.changeTime, b.changeTime),
			strings.Compare(a.node.name, b.node.name),
			strings.Compare(a.id, b.id),
		)
	})
	return out
}

// sorted returns the checks of an instance and of its node, worst first.
func (i *instance) sorted() []*check {
	var out []*check
	for _, of := range []map[string]*check{i.checks, i.node.own} {
		for _, c := range of {
			out = append(out, c)
		}
	}
	slices.SortFunc(out, func(a, b *check) int { return cmp.Or(cmp.Compare(b.level, a.level), strings.Compare(a.id, b.id)) })
	return out
}

// matcher returns a function that reports whether a text contains all the words, ignoring case.
func matcher(words string) func(string) bool {
	wanted := strings.Fields(strings.ToLower(words))
	return func(text string) bool {
		if len(wanted) == 0 {
			return true
		}
		text = strings.ToLower(text)
		return !slices.ContainsFunc(wanted, func(w string) bool { return !strings.Contains(text, w) })
	}
}

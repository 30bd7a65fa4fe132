package top

import (
	"net"
	"strconv"
	"time"

	"muster/catalog/api"
)

// level is the severity of a status.
type level int

const (
	passing level = iota
	warning
	critical
	numLevels
)

func (l level) String() string { return [...]string{"passing", "warning", "critical"}[l] }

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
	created       uint64               // create index; tells it from an earlier node of the same name
	instances     map[string]*instance // by ID
	checks        map[string]*check    // by ID, including those of instances
	own           map[string]*check    // of the node itself
	level         level                // of the node itself
}

// instance is an instance of a service.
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

// service is all instances of one name.
type service struct {
	changeTime
	name      string
	instances map[*instance]bool
	count     [numLevels]int // instances per level
}

func (s *service) key() string { return fold(s.name) }

func (s *service) level() level {
	for l := critical; l > passing; l-- {
		if s.count[l] > 0 {
			return l
		}
	}
	return passing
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
	return &check{id: row.CheckID, name: row.Name, output: row.Output, serviceID: row.ServiceID, level: levelOf(row.Status), index: row.ModifyIndex}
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

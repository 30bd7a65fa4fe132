package metrics

import (
	"cmp"
	"slices"
	"strings"

	dto "github.com/prometheus/client_model/go"
)

// Health is what one scrape says about the users' services and checks. It differs by the scraper's token, so the
// registry does not keep it.
type Health struct {
	Checks []Check // this agent's own
	// Server says that the rest is set. Clients export nothing about other hosts.
	Server      bool
	Services    []Service
	Roles       []Role
	Maintenance []Maintenance
}

// Status is the value of a series about a check or a whole service. The numbers are the exit codes of a script check.
type Status int

// The statuses of a check. For a service, they mean up, degraded and down.
const (
	Passing Status = iota
	Warning
	Critical
)

// Service counts the instances of a service.
type Service struct {
	Name                                           string
	Hidden                                         bool // the scraper may not read the name
	Status                                         Status
	Passing, Warning, Critical, Maintenance, InDNS int
	Late                                           int // among Passing and Warning
}

// Role is an exclusive tag of a service. Its statuses mean held, in maintenance and vacant.
type Role struct {
	Service, Tag string
	Hidden       bool
	Status       Status
}

// Check is one check of this agent. Service is empty for a check of the node.
type Check struct {
	Service, ID string
	Hidden      bool
	Status      Status
}

// Maintenance is a hold, or the maintenance of a node or a service, that has no end.
type Maintenance struct {
	Kind   string // hold, node or service
	Name   string
	Hidden bool
}

// DefaultMaxNames leaves room for 2,000 services, and for those that come and go beside them.
const DefaultMaxNames = 2500

// subject is something that has series under its name.
type subject interface {
	hidden() bool
	// urgency decides which subjects keep their names past the limit. The highest come first.
	urgency() int
}

func (s Service) hidden() bool     { return s.Hidden }
func (r Role) hidden() bool        { return r.Hidden }
func (c Check) hidden() bool       { return c.Hidden }
func (m Maintenance) hidden() bool { return m.Hidden }

func (s Service) urgency() int   { return 2*int(s.Status) + min(s.Critical+s.Warning+s.Late, 1) }
func (r Role) urgency() int      { return int(r.Status) }
func (c Check) urgency() int     { return int(c.Status) }
func (Maintenance) urgency() int { return 0 }

// split divides subjects into those that get series, those that the scraper may not read, and those past the limit.
// Equally urgent subjects keep their order, so the same ones are named in each scrape.
func split[S subject](all []S, limit int) (named, hidden, excess []S) {
	for _, s := range all {
		if s.hidden() {
			hidden = append(hidden, s)
		} else {
			named = append(named, s)
		}
	}
	if len(named) <= limit {
		return named, hidden, nil
	}
	slices.SortStableFunc(named, func(a, b S) int { return cmp.Compare(b.urgency(), a.urgency()) })
	return named[:limit], hidden, named[limit:]
}

// families returns the series, with at most limit names each of services, tags, checks and maintenance.
func (h Health) families(datacenter string, limit int) []*dto.MetricFamily {
	all := checkFamilies(h.Checks, limit)
	if h.Server {
		dc := label("datacenter", datacenter)
		all = append(all, serviceFamilies(h.Services, dc, limit)...)
		all = append(all, roleFamilies(h.Roles, dc, limit)...)
		all = append(all, maintenanceFamily(h.Maintenance, dc, limit))
	}
	return slices.DeleteFunc(all, func(f *dto.MetricFamily) bool { return len(f.Metric) == 0 })
}

func serviceFamilies(services []Service, dc *dto.LabelPair, limit int) []*dto.MetricFamily {
	instances := gauges("muster_service_instances", "Instances of a service, by status. Only on servers.")
	inDNS := gauges("muster_service_instances_in_dns",
		"Instances that DNS may answer with, also critical ones that a guard keeps. Only on servers.")
	late := gauges("muster_service_instances_late",
		"Passing or warning instances that are slow or flaky, in DNS or not. Only on servers.")
	status := gauges("muster_service_status",
		"2 (down) if all instances fail, 1 (degraded) if more than half do, else 0 (up). Those in maintenance do not count. Only on servers.")
	unnamed := gauges("muster_services_unnamed",
		"Services without series, because the token may not read them (hidden) or they exceed telemetry.max_names (limit). Only on servers.")
	passing, warning := label("status", "passing"), label("status", "warning")
	critical, maintenance := label("status", "critical"), label("status", "maintenance")

	named, hidden, excess := split(services, limit)
	for _, s := range named {
		name := label("service", s.Name)
		addGauge(instances, s.Passing, dc, name, passing)
		addGauge(instances, s.Warning, dc, name, warning)
		addGauge(instances, s.Critical, dc, name, critical)
		addGauge(instances, s.Maintenance, dc, name, maintenance)
		addGauge(inDNS, s.InDNS, dc, name)
		addGauge(late, s.Late, dc, name)
		addGauge(status, int(s.Status), dc, name)
	}
	for is, word := range []string{Passing: "up", Warning: "degraded", Critical: "down"} {
		has := func(s Service) bool { return s.Status == Status(is) }
		addGauge(unnamed, count(hidden, has), dc, label("reason", "hidden"), label("status", word))
		addGauge(unnamed, count(excess, has), dc, label("reason", "limit"), label("status", word))
	}
	return []*dto.MetricFamily{instances, inDNS, late, status, unnamed}
}

func roleFamilies(roles []Role, dc *dto.LabelPair, limit int) []*dto.MetricFamily {
	status := gauges("muster_tag_status",
		"0 if a healthy instance has an exclusive tag, 1 if none has because of maintenance, else 2 (vacant). "+
			"Only on servers.")
	unnamed := gauges("muster_tags_vacant_unnamed",
		"Vacant exclusive tags without series, for the same reasons as services. Only on servers.")

	named, hidden, excess := split(roles, limit)
	for _, r := range named {
		addGauge(status, int(r.Status), dc, label("service", r.Service), label("tag", r.Tag))
	}

	isVacant := func(r Role) bool { return r.Status == Critical }
	addGauge(unnamed, count(hidden, isVacant), dc, label("reason", "hidden"))
	addGauge(unnamed, count(excess, isVacant), dc, label("reason", "limit"))
	return []*dto.MetricFamily{status, unnamed}
}

func checkFamilies(checks []Check, limit int) []*dto.MetricFamily {
	status := gauges("muster_check_status", "Status of a check of this agent: 0 passing, 1 warning, 2 critical.")
	unnamed := gauges("muster_checks_unnamed",
		"Checks of this agent without series, because the token may not read them (hidden) or they exceed telemetry.max_names (limit).")
	named, hidden, excess := split(checks, limit)
	for _, c := range named {
		addGauge(status, int(c.Status), label("check", c.ID), label("service", c.Service))
	}
	for is, word := range []string{Passing: "passing", Warning: "warning", Critical: "critical"} {
		has := func(c Check) bool { return c.Status == Status(is) }
		addGauge(unnamed, count(hidden, has), label("reason", "hidden"), label("status", word))
		addGauge(unnamed, count(excess, has), label("reason", "limit"), label("status", word))
	}
	return []*dto.MetricFamily{status, unnamed}
}

func maintenanceFamily(all []Maintenance, dc *dto.LabelPair, limit int) *dto.MetricFamily {
	f := gauges("muster_maintenance_without_end",
		"1 for each hold, node or service whose maintenance has no end. The series without a name count those that are hidden or past the limit. Only on servers.")
	named, hidden, excess := split(all, limit)
	for _, m := range named {
		addGauge(f, 1, dc, label("kind", m.Kind), label("name", m.Name))
	}
	for _, kind := range []string{"hold", "node", "service"} {
		has := func(m Maintenance) bool { return m.Kind == kind }
		addGauge(f, count(hidden, has)+count(excess, has), dc, label("kind", kind), label("name", ""))
	}
	return f
}

func count[T any](all []T, matches func(T) bool) (n int) {
	for _, v := range all {
		if matches(v) {
			n++
		}
	}
	return n
}

// gauges returns an empty family. A collector would have the library check and sort thousands of series in each scrape.
func gauges(name, help string) *dto.MetricFamily {
	return &dto.MetricFamily{Name: &name, Help: &help, Type: dto.MetricType_GAUGE.Enum()}
}

// addGauge adds a series. Its labels must be sorted by name.
func addGauge(to *dto.MetricFamily, value int, labels ...*dto.LabelPair) {
	to.Metric = append(to.Metric, &dto.Metric{Label: labels, Gauge: &dto.Gauge{Value: new(float64(value))}})
}

// label replaces invalid UTF-8, for which Prometheus would reject the whole scrape.
func label(name, value string) *dto.LabelPair {
	return &dto.LabelPair{Name: &name, Value: new(strings.ToValidUTF8(value, "\uFFFD"))}
}

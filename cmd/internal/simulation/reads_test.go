package simulation

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/plan"
	"muster/cmd/internal/simulation/workload"
)

// read is a request over HTTP whose reply the model knows.
type read struct {
	path string
	model.Selection
	// whole lists the tables of which the reply holds exactly the selected rows. Of other tables it may hold any that the
	// reader may see.
	whole []model.Table
	parse func(body string, into rows) error
}

// rows are those of a reply, by table and key. The keys of a node's rows are its name, the ID of an instance and that of a
// check, separated by spaces.
type rows map[model.Table]map[string]string

func (r rows) put(t model.Table, key, row string) {
	if r[t] == nil {
		r[t] = map[string]string{}
	}
	r[t][key] = row
}

type nodeJSON struct {
	Node, Address string
	Meta          struct{ Rack string }
	Locality      struct{ Zone string }
}

type serviceJSON struct {
	ID, Service, Address string
	Port                 int
	Tags                 []string
	detailsJSON
}

// detailsJSON are the fields of an instance that not all routes show.
type detailsJSON struct {
	Meta            struct{ Version string }
	TaggedAddresses struct{ WAN struct{ Port int } }
	Weights         struct{ Passing int }
	Locality        struct{ Zone string }
}

type checkJSON struct{ Node, CheckID, ServiceID, ServiceName, Status, Notes string }

func (r rows) node(n nodeJSON) {
	if n.Node != "" {
		r.put(model.Nodes, n.Node+"  ", model.NodeRow{Name: n.Node, Address: n.Address, Zone: n.Locality.Zone, Rack: n.Meta.Rack}.String())
	}
}

func (r rows) instances(node string, all ...serviceJSON) {
	for _, s := range all {
		r.put(model.Instances, node+" "+s.ID+" ", model.InstanceRow{Node: node, ID: s.ID, Service: s.Service, Address: s.Address, Port: s.Port, Tags: s.Tags}.String())
		if s.Meta.Version != "" && s.Service != "consul" {
			r.put(model.Details, node+" "+s.ID+" ", model.DetailsRow{
				Node: node, ID: s.ID, Version: s.Meta.Version, Zone: s.Locality.Zone,
				WANPort: s.TaggedAddresses.WAN.Port, Weight: s.Weights.Passing,
			}.String())
		}
	}
}

func (r rows) checks(all ...checkJSON) {
	for _, c := range all {
		if c.ServiceID == "" || strings.HasPrefix(c.CheckID, "_") {
			c.Notes = "" // the agent writes them
		}
		if !strings.HasPrefix(c.CheckID, workload.CheckPrefix) && c.CheckID != leaseCheck {
			r.put(model.Checks, c.Node+" "+c.ServiceID+" "+c.CheckID, model.CheckRow{Node: c.Node, ID: c.CheckID, Service: c.ServiceName, Status: c.Status, Notes: c.Notes}.String())
		}
	}
}

// whole returns a parser for a body of one type.
func whole[T any](take func(rows, T)) func(string, rows) error {
	return func(body string, into rows) error {
		var v T
		err := json.Unmarshal([]byte(body), &v)
		take(into, v)
		return err
	}
}

// list returns a parser for a list.
func list[T any](take func(rows, T)) func(string, rows) error {
	return whole(func(r rows, all []T) {
		for _, v := range all {
			take(r, v)
		}
	})
}

type entryJSON struct {
	Node    nodeJSON
	Service serviceJSON
	Checks  []checkJSON
}

func (r rows) entry(e entryJSON) {
	r.node(e.Node)
	r.instances(e.Node.Node, e.Service)
	r.checks(e.Checks...)
}

// The parsers of replies.
var (
	parseChecks     = list(func(r rows, c checkJSON) { r.checks(c) })
	parseEverything = list(func(r rows, n struct {
		nodeJSON
		Services []serviceJSON
		Checks   []checkJSON
	}) {
		r.node(n.nodeJSON)
		r.instances(n.Node, n.Services...)
		r.checks(n.Checks...)
	})
	parseServiceNames = whole(func(r rows, all map[string][]string) {
		for name, tags := range all {
			r.put(model.Services, name, name)
			for _, tag := range tags {
				r.put(model.Services, name+" "+model.Short(tag), name+" "+model.Short(tag))
			}
		}
	})
	parseFlatInstances = list(func(r rows, s struct {
		Node, ServiceID, ServiceName, ServiceAddress string
		ServicePort                                  int
		ServiceTags                                  []string
	}) {
		r.instances(s.Node, serviceJSON{s.ServiceID, s.ServiceName, s.ServiceAddress, s.ServicePort, s.ServiceTags, detailsJSON{}})
	})
	parseNodeWithMap = whole(func(r rows, n struct {
		Node     nodeJSON
		Services map[string]serviceJSON
	}) {
		r.node(n.Node)
		r.instances(n.Node.Node, slices.Collect(maps.Values(n.Services))...)
	})
	parseNodeWithList = whole(func(r rows, n struct {
		Node     nodeJSON
		Services []serviceJSON
	}) {
		r.node(n.Node)
		r.instances(n.Node.Node, n.Services...)
	})
	parseTargets = list(func(r rows, t struct{ Labels map[string]string }) {
		label := func(name string) string { return t.Labels["__meta_consul_"+name] }
		port, _ := strconv.Atoi(label("service_port")) // a wrong one gives a wrong row
		tags := strings.FieldsFunc(label("tags"), func(r rune) bool { return r == ',' })
		r.instances(label("node"), serviceJSON{label("service_id"), label("service"), label("service_address"), port, tags, detailsJSON{}})
	})
	parseResult = whole(func(r rows, result struct{ Nodes []entryJSON }) {
		for _, e := range result.Nodes {
			r.instances(e.Node.Node, e.Service)
		}
	})
	parseKeys = list(func(r rows, k struct {
		Key   string
		Value []byte
	}) {
		r.put(model.Keys, k.Key, k.Key+"="+model.Short(string(k.Value)))
	})
	parseKeyNames = list(func(r rows, key string) { r.put(model.KeyNames, key, key) })
	parseSessions = list(func(r rows, s struct{ Name string }) {
		if s.Name != "" { // the others belong to the workload
			r.put(model.Sessions, s.Name, s.Name)
		}
	})
	parseQueries = list(func(r rows, q struct {
		Name    string
		Service struct{ Service string }
	}) {
		r.put(model.Queries, q.Name, q.Name+" "+q.Service.Service)
	})
)

func everything(s model.Selection) read {
	return read{"/v1/internal/ui/nodes", s, []model.Table{model.Nodes, model.Instances, model.Checks}, parseEverything}
}

// blockingReads returns a read of each route that takes ?index and ?dc, with drawn parameters.
func (c *cluster) blockingReads(all model.Selection) []read {
	ofHealth := all
	ofHealth.HoldsAsMaintenance = true
	node, service, tagged, healthy, state := ofHealth, ofHealth, all, ofHealth, ofHealth
	node.Node, service.Service, state.Status = pick(c, c.world.NodeNames(all.Datacenter)...), pick(c, plan.Services...), pick(c, "", "", "passing", "warning", "critical")
	tagged.Service, tagged.Tag = service.Service, pick(c, "", "", "v1")
	healthy.Service, healthy.Tag, healthy.Status = service.Service, tagged.Tag, pick(c, "", "passing")
	instances := service.Service + "?"
	if tagged.Tag != "" {
		instances += "tag=" + tagged.Tag + "&"
	}
	of := func(t ...model.Table) []model.Table { return t }
	reads := []read{
		everything(all),
		{"/v1/catalog/nodes", all, of(model.Nodes), list(rows.node)},
		{"/v1/catalog/services", all, of(model.Services), parseServiceNames},
		{"/v1/catalog/service/" + instances, tagged, of(model.Instances), parseFlatInstances},
		{"/v1/catalog/node/" + node.Node, node, of(model.Nodes, model.Instances), parseNodeWithMap},
		{"/v1/catalog/node-services/" + node.Node, node, of(model.Nodes, model.Instances), parseNodeWithList},
		{"/v1/health/service/" + instances + healthy.Status, healthy, of(model.Instances), list(rows.entry)},
		{"/v1/health/node/" + node.Node, node, of(model.Checks), parseChecks},
		{"/v1/health/checks/" + service.Service, service, of(model.Checks), parseChecks},
		{"/v1/health/state/" + cmp.Or(state.Status, "any"), state, of(model.Checks), parseChecks},
		{"/v1/query", all, of(model.Queries), parseQueries},
	}
	if all.Datacenter != model.Home {
		return reads
	}
	return append(reads,
		read{"/v1/kv/keys/?recurse", all, of(model.Keys), parseKeys},
		read{"/v1/kv/keys/?keys", all, of(model.KeyNames), parseKeyNames},
		read{"/v1/session/list", all, of(model.Sessions), parseSessions},
		read{"/v1/session/node/" + node.Node, node, of(model.Sessions), parseSessions},
	)
}

// ownReads returns a read of each route that an agent answers by itself.
func (c *cluster) ownReads(h *host, all model.Selection) []read {
	own, instances := all, []model.Table{model.Instances}
	own.Node, own.Local = h.Node, true
	reads := []read{
		{"/v1/prometheus/sd?consistent", all, instances, parseTargets},
		{"/v1/agent/services", own, instances, whole(func(r rows, all map[string]serviceJSON) { r.instances(h.Node, slices.Collect(maps.Values(all))...) })},
		{"/v1/agent/checks", own, []model.Table{model.Checks}, whole(func(r rows, all map[string]checkJSON) { r.checks(slices.Collect(maps.Values(all))...) })},
	}
	if all.Reader == model.Management {
		all.Query = pick(c, plan.Queries...)
		reads = append(reads, read{"/v1/query/" + all.Query + "/execute", all, instances, parseResult})
	}
	return reads
}

// readerAt draws a reader whose token an agent understands.
func (c *cluster) readerAt(h *host) string {
	if !c.ACL || h.Datacenter != model.Home || c.rng.IntN(4) == 0 {
		return model.Management
	}
	return pick(c, plan.Readers...)
}

// checkRead draws a read, and compares its reply with the model. The weather must be calm.
func (c *cluster) checkRead(h *host) {
	if h.open() || !c.world.AllCurrent() {
		return
	}
	all := model.Selection{Datacenter: h.Datacenter, Reader: c.readerAt(h)}
	var r read
	if c.rng.IntN(5) == 0 {
		if r = pick(c, c.ownReads(h, all)...); c.opensToAll(h, r.path) {
			r.Reader = model.Management
		}
	} else {
		if c.Remote && all.Reader == model.Management {
			all.Datacenter = pick(c, model.Home, model.Remote)
		}
		r = pick(c, c.blockingReads(all)...)
		r.path = withParameter(r.path, c.someMode(r)+"&dc="+all.Datacenter)
	}
	c.requireRows(h, r)
}

// checkEverything compares all nodes, instances and checks with the model, if the weather is calm.
func (c *cluster) checkEverything(h *host) {
	if !h.open() && c.world.Calm() && c.world.AllCurrent() {
		c.requireRows(h, everything(model.Selection{Datacenter: h.Datacenter, Reader: model.Management}))
	}
}

func (c *cluster) requireRows(h *host, r read) {
	got, err := r.rowsOf(h.callWith(tokenOf(r.Reader), "GET", r.path, ""))
	if err == nil {
		err = c.compareRows(h, r, got)
	}
	if err != nil {
		broken("a reply holds exactly the rows that its token may read", "%s at %s as %s: %v", r.path, h.Label, r.Reader, err)
	}
}

// someMode draws how current a read must be.
func (c *cluster) someMode(r read) string {
	if inEveryCopy(r.path) {
		return pick(c, "", "stale", "consistent", "cached")
	}
	return pick(c, "", "stale", "consistent")
}

// rowsOf returns the rows of a reply, or nil if the token is refused.
func (r read) rowsOf(answer reply) (rows, error) {
	got := rows{}
	switch {
	case answer.status == http.StatusForbidden:
		return nil, nil
	case answer.status == http.StatusOK:
		return got, r.parse(answer.body, got)
	case answer.status == http.StatusNotFound && (r.Query != "" || strings.HasPrefix(r.path, "/v1/kv/")):
		return got, nil
	}
	return nil, errors.New(answer.String())
}

// compareRows returns an error unless the model allows the rows. Nil stands for a refusal.
func (c *cluster) compareRows(h *host, r read, got rows) error {
	switch mayAllow, mayRefuse := c.world.Access(r.Reader, "", ""); {
	case got == nil && !mayRefuse:
		return errors.New("the token is refused")
	case got != nil && !mayAllow:
		return errors.New("the token is deleted, but works")
	case got == nil:
		return nil
	}
	for _, t := range r.whole {
		want := c.world.ExpectRows(h.Label, t, r.Selection)
		if c.tally.count(checkGroup, "tables"); want.Exact() {
			c.tally.count(checkGroup, exactReads)
		}
		if err := want.Check(slices.Sorted(maps.Values(got[t])), 0); err != nil {
			return fmt.Errorf("the table %s %w", t, err)
		}
	}
	for t, found := range got {
		if slices.Contains(r.whole, t) {
			continue
		}
		all := model.Selection{Datacenter: r.Datacenter, Reader: r.Reader, HoldsAsMaintenance: r.HoldsAsMaintenance}
		visible := c.world.ExpectRows(h.Label, t, all).May
		if err := (model.Expectation{May: visible}).Check(slices.Sorted(maps.Values(found)), 0); err != nil {
			return fmt.Errorf("the table %s %w", t, err)
		}
	}
	return nil
}

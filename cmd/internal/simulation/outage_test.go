package simulation

import (
	"slices"
	"time"

	mdns "github.com/miekg/dns"

	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/plan"
)

// lossTime is how long a datacenter is gone before its clients' own servers follow. All agents know of the loss by then.
const lossTime = 25 * time.Second

// loseServers takes the servers away from the clients of a quiet cluster. No check and no host with instances changes, so
// no answer may gain an instance. The model is not asked: in bad weather it allows much more.
func (c *cluster) loseServers(s plan.Step) bool {
	if !c.observeUntil(c.world.Quiet) {
		return false
	}
	if s.To != "" && c.stop(plan.Step{Do: "power-cut", At: s.To}) {
		c.observe(lossTime)
	}
	questions := c.questionsBesideServers(s.Value != "drop")
	before := c.answersOfClients(questions)
	if s.Value == "drop" {
		c.drop(plan.Step{At: "clients", To: "servers", Port: 8300, Value: "replies"})
	} else {
		c.stop(plan.Step{Do: s.Value, At: "servers"})
	}
	const rounds = 4
	for range rounds {
		c.observe(time.Duration(s.Time) / rounds)
		for asked, now := range c.answersOfClients(questions) {
			was, known := before[asked]
			if err := (model.Expectation{May: was, AnyWeight: true}).Check(now, 0); known && err != nil {
				broken("losing the servers brings no instance back", "%s %v", asked, err)
			}
		}
	}
	return true
}

// questionsBesideServers returns the names that select instances. If the servers' agents end, it leaves out the services
// on their hosts, because other instances rightly take over.
func (c *cluster) questionsBesideServers(serversEnd bool) (all []model.Question) {
	services := slices.Clone(plan.ServiceNames)
	for _, h := range c.named("servers") {
		for _, r := range h.instances() {
			services = slices.DeleteFunc(services, func(name string) bool { return serversEnd && name == r.Service })
		}
	}
	add := func(kind model.Kind, subjects []string, tag string) {
		for _, subject := range subjects {
			all = append(all, model.Question{Kind: kind, Datacenter: model.Home, Subject: subject, Tags: tag, Type: "SRV"})
		}
	}
	for _, kind := range []model.Kind{model.ServiceName, model.AllName, model.NearestName} {
		add(kind, services, "")
	}
	for _, tag := range plan.Tags {
		add(model.TagName, services, tag)
	}
	if len(services) == len(plan.ServiceNames) {
		add(model.QueryName, plan.Queries, "")
	}
	return all
}

// answersOfClients returns the records by client and name. It leaves out failures.
func (c *cluster) answersOfClients(questions []model.Question) map[string][]string {
	answers := map[string][]string{}
	for _, h := range slices.DeleteFunc(c.observers(), func(h *host) bool { return h.Server }) {
		for _, q := range questions {
			if r := c.ask(h, q.Name(), q.Type, way{transport: "tcp"}); r.Rcode != mdns.RcodeServerFailure {
				records, _ := recordsOf(r.Answer, r.Extra, q.Name(), q.Type)
				answers[h.Label+", "+q.Name()] = slices.Compact(records)
			}
		}
	}
	return answers
}

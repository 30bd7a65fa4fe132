package simulation

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"muster/catalog/api"
	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/plan"
)

// moment is what the model knew about a service at one time. Instances have the form "PORT ADDRESS".
type moment struct {
	at      time.Time
	service string
	want    model.Expectation
}

// compare returns an error unless the healthy instances are those that the model expects. It is only for an answer
// without doubts, because an instance that was deregistered during a gap in the history can have lost its registration.
func (m moment) compare(instances []api.PastInstance) error {
	var healthy []string
	for _, i := range instances {
		if i.Status != string(model.Passing) && i.Status != string(model.Warning) {
			continue
		}
		if i.Registration == nil {
			return fmt.Errorf("%s on %s is %s, but has no registration", i.ID, i.Node, i.Status)
		}
		healthy = append(healthy, fmt.Sprint(i.Registration.Port, " ", i.Registration.Address))
	}
	slices.Sort(healthy)
	return m.want.Check(slices.Compact(healthy), 0)
}

// rememberMoment notes what the history must later say about now.
func (c *cluster) rememberMoment(at *host) {
	service := pick(c, plan.ServiceNames...)
	m := moment{time.Now(), service, c.world.ExpectHealthy(service)}
	time.Sleep(time.Millisecond) // the history has no finer times, so the next write must not share this one
	// A gap in a history begins at the last entry of the log.
	if at.call("PUT", "/v1/kv/moment", fmt.Sprint(len(c.moments))).status == http.StatusOK {
		c.moments = append(c.moments, m)
	}
}

// forgetPast keeps only one moment of a history that is lost, to see that the servers say so. The new history may use
// the serials of the old one again.
func (c *cluster) forgetPast() {
	c.moments = c.moments[:min(len(c.moments), 1)]
	clear(c.zones)
}

var historyBegins = regexp.MustCompile(`the history of (\S+) begins at`)

// checkPast compares an agent's history with the model at some past moments. A history may lack a moment only where the
// model expects a gap, and must then say so.
func (c *cluster) checkPast(h *host) {
	for _, n := range c.rng.Perm(len(c.moments))[:min(len(c.moments), 3)] {
		m := c.moments[n]
		r := h.call("GET", "/v1/history/service/"+m.service+"?at="+m.at.UTC().Format(time.RFC3339Nano), "")
		past, err := decode[api.PastService](r)
		if begins := historyBegins.FindStringSubmatch(r.body); r.status == http.StatusBadRequest && begins != nil {
			past.Server, past.Doubts = begins[1], []string{r.body}
		}
		for _, i := range past.Instances {
			if i.Status == api.StatusUnknown {
				past.Doubts = append(past.Doubts, i.ID+" is unknown")
			}
		}
		if len(past.Doubts) > 0 {
			server := strings.TrimSuffix(past.Server, otherName(""))
			if !c.world.MayLack(server, m.at, !c.ACL || c.TLS || c.Enrolled) {
				broken("the history has only the expected gaps", "%s, %s at %s from %s: %q", h.Label, m.service, m.at.Format("15:04:05.000"), server, past.Doubts)
			}
			c.tally.count(checkGroup, "past moments in an expected gap")
			continue
		}
		if err == nil {
			err = m.compare(past.Instances)
		}
		if err != nil {
			broken("the history tells the past", "%s, %s at %s from %s: %v", h.Label, m.service, m.at.Format("15:04:05.000"), past.Server, err)
		}
		c.tally.count(checkGroup, "past moments")
	}
}

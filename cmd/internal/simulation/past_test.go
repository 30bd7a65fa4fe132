package simulation

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"muster/catalog/api"
	"muster/cmd/internal/simulation/model"
)

// moment is what the model knew about a service at one time. Instances have the form "PORT ADDRESS".
type moment struct {
	at      time.Time
	service string
	want    model.Expectation
}

// rememberMoment notes what the history must later say about now.
func (c *cluster) rememberMoment() {
	service := services[c.rng.IntN(len(services))]
	c.moments = append(c.moments, moment{time.Now(), service, c.world.ExpectHealthy(service)})
	time.Sleep(time.Millisecond) // the history has no finer times, so the next step must not share this one
}

// checkPast compares an agent's history with the model at some past moments. A history may lack a moment after a server
// has lost data, but it must say so.
func (c *cluster) checkPast(h *host) {
	for range min(len(c.moments), 4) {
		m := c.moments[c.rng.IntN(len(c.moments))]
		r := h.call("GET", "/v1/history/service/"+m.service+"?at="+m.at.UTC().Format(time.RFC3339Nano), "")
		past, err := decode[api.PastService](r)
		if r.status == http.StatusBadRequest && strings.Contains(r.body, "begins at") || len(past.Doubts) > 0 {
			c.stats.pastUnknown++
			continue
		}
		var healthy []string
		for _, i := range past.Instances {
			if i.Status == string(model.Passing) || i.Status == string(model.Warning) {
				healthy = append(healthy, fmt.Sprint(i.Registration.Port, " ", i.Registration.Address))
			}
		}
		if slices.Sort(healthy); err == nil {
			err = m.want.Check(healthy, 0)
		}
		if err != nil {
			broken("the history tells the past", "%s, %s at %s from %s: %v", h.Name, m.service, m.at.Format("15:04:05.000"), past.Server, err)
		}
		c.stats.past++
	}
}

package apibackend

import (
	"cmp"
	"fmt"

	"muster/catalog/stats"
	"muster/cmd/internal/terminal"
)

// addStorage gives bytes. A server adds its keys.
func (rp *Reporter) addStorage(out stats.Values) {
	stored := rp.Node.State.Snapshot().Stored()
	out.SetUint(stats.StoredServices, uint64(stored.Services))
	out.SetUint(stats.StorageLimit, uint64(rp.Admission.Limit()))
}

// A caller is listed from one of these rates on, per second, or if it was refused. Monitoring such as `muster top` stays below them.
const (
	listedCallers  = 3
	listedRequests = 50
	listedBytes    = 1_000_000
)

// addCallers describes the heaviest callers, and counts their refusals.
func (rp *Reporter) addCallers(out stats.Values) {
	uses, span := rp.Admission.Callers.Heaviest(listedCallers)
	var listed, refused int
	for _, u := range uses {
		requests, bytes := float64(u.Requests)/span.Seconds(), float64(u.Bytes)/span.Seconds()
		if requests < listedRequests && bytes < listedBytes && u.Refused == 0 {
			continue
		}
		token := "no token"
		if u.Accessor != "" {
			token = "token " + u.Accessor
		}
		text := fmt.Sprintf("%s at %s with %s: %.0f requests and %.1f MB a second", cmp.Or(u.Address, "the agent"), u.Agent, token, requests, bytes/1e6)
		refused += u.Refused
		if u.Refused > 0 {
			text += fmt.Sprintf(", %d refused", u.Refused)
		}

		listed++
		out.SetText(stats.Caller(listed), terminal.OneLine(text))
	}
	out.SetInt(stats.CallersRefused, refused)
}

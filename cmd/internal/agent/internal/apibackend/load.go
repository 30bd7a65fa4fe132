package apibackend

import (
	"cmp"
	"fmt"
	"strconv"

	"muster/cmd/internal/terminal"
)

// storageStats gives bytes. A server adds its keys.
func (rp *Reporter) storageStats() map[string]string {
	stored := rp.Node.State.Snapshot().Stored()
	return map[string]string{"services": strconv.Itoa(stored.Services), "limit": strconv.Itoa(rp.Admission.Limit())}
}

// A caller is listed from one of these rates on, per second, or if it was refused. Monitoring such as `muster top` stays below them.
const (
	listedCallers  = 3
	listedRequests = 50
	listedBytes    = 1_000_000
)

// callerStats describes the heaviest callers under the keys "1" to "3". The key "refused" counts their refusals.
func (rp *Reporter) callerStats() map[string]string {
	uses, span := rp.Admission.Callers.Heaviest(listedCallers)
	out, refused := map[string]string{}, 0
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
		if refused += u.Refused; u.Refused > 0 {
			text += fmt.Sprintf(", %d refused", u.Refused)
		}
		out[strconv.Itoa(len(out)+1)] = terminal.OneLine(text)
	}
	out["refused"] = strconv.Itoa(refused)
	return out
}

package apibackend

import (
	"cmp"
	"fmt"

	"muster/catalog/local"
	"muster/catalog/stats"
	"muster/cmd/internal/terminal"
)

// addStorage gives bytes. A server adds its keys.
func (rp *Reporter) addStorage(out stats.Values) {
	snap := rp.Node.State.Snapshot()
	out.SetUint(stats.StoredServices, uint64(snap.Stored().Services))
	out.SetUint(stats.StorageLimit, uint64(rp.Admission.Limit()))

	if room := snap.Room(); room > 0 {
		out.SetUint(stats.Room, uint64(room))
	}

	fullest := snap.FullestAccount()
	out.SetUint(stats.FullestBytes, uint64(fullest.Bytes))
	if fullest.Service != "" {
		out.SetText(stats.FullestService, fullest.Service)
	}
	if fullest.Node != "" {
		out.SetText(stats.FullestNode, fullest.Node)
	}

	_, noRoom := rp.refusals()
	for _, r := range noRoom {
		out.SetText(stats.NoRoom.Item(stats.RefusedName(r.ServiceID)), r.Reason)
	}
}

// refusals returns this agent's registrations that ACLs deny, and those that have no room.
func (rp *Reporter) refusals() (denied, noRoom []local.Refusal) {
	for _, r := range rp.Syncer.Refusals() {
		if r.NoRoom {
			noRoom = append(noRoom, r)
		} else {
			denied = append(denied, r)
		}
	}
	return denied, noRoom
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

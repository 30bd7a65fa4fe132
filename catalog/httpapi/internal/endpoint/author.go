package endpoint

import (
	"net"

	"muster/catalog/acl"
	"muster/catalog/command"
)

// Author returns who makes the request. Only another agent can name the client for which it forwards.
func (r *Request) Author() *command.Author {
	by := &command.Author{Agent: r.d.Node}
	switch {
	case FromAgent(r.Request):
		by = command.Received(r.Header.Get(command.AuthorHeader), r.RemoteAddr)
	case OverUnixSocket(r.Request):
		by.Address = "unix socket"
	default:
		by.Address, _, _ = net.SplitHostPort(r.RemoteAddr) // empty if the agent asks itself
	}
	by.Accessor, by.SentWith = r.auth.caller.AccessorID, ""
	return by
}

// logChange logs an administrative request that succeeded without a command, such as a reload or a new gossip key. The
// timeline logs all other changes.
func (d *Dispatcher) logChange(r *Request) {
	if r.isRead() || r.recorded || r.permission.kind != byRule || r.permission.level != acl.Write {
		return
	}
	by := r.Author()
	d.Log.Info("change", "kind", "request", "action", r.Method, "name", r.URL.Path, "accessor", by.Accessor, "address", by.Address, "agent", by.Agent)
}

package rpc

import (
	"net/http"

	"muster/catalog/acl"
)

// endpoint is a route of the server port, and who may call it.
type endpoint struct {
	method  string
	callers callers
	// Exactly one handler is set: answer returns a JSON reply, and stream serves a feed.
	answer func(*Server, *request) reply
	stream func(*Server, http.ResponseWriter, *http.Request, callers)
}

// routes is the permission table of the server port. All other paths go to the HTTP API, which has its own table.
var routes = map[string]endpoint{
	// These reveal no more than /v1/status/ does.
	pathIndex: {method: http.MethodGet, callers: everyone, answer: (*Server).index},
	pathPeers: {method: http.MethodGet, callers: everyone, answer: (*Server).peers},

	// Servers need these to form a cluster, before any token exists.
	pathPromise: {method: http.MethodGet, callers: servers, answer: (*Server).promise},
	pathStatus:  {method: http.MethodGet, callers: servers, answer: (*Server).status},

	pathLeave: {method: http.MethodGet, callers: leavingServer, answer: (*Server).leave},
	pathFeed:  {method: http.MethodGet, callers: followers, stream: (*Server).feed},
	pathDNS:   {method: http.MethodPost, callers: agents, answer: (*Server).dnsQuery},

	// The body is checked instead: an update needs its TSIG signature, and a command needs its own permission.
	routeUpdate: {method: http.MethodPost, callers: everyone, answer: (*Server).dnsUpdate},
	pathApply:   {method: http.MethodPost, callers: everyone, answer: (*Server).apply},
}

var (
	everyone      = callers{open: true}
	servers       = callers{serversOnly: true, open: true}
	leavingServer = callers{serversOnly: true, certificate: serverCertificate, token: writesLeavingNode}
	followers     = callers{certificate: anyCertificate, token: mayFollow}
	agents        = callers{certificate: anyCertificate, token: writesSomeNode}
)

// routeUpdate is the key for requests to pathDNS that carry a dynamic update.
const routeUpdate = pathDNS + "?" + updateParam

// routeName returns the key of a request in routes.
func routeName(r *http.Request) string {
	if r.URL.Path == pathDNS && r.URL.Query().Has(updateParam) {
		return routeUpdate
	}
	return r.URL.Path
}

// writesLeavingNode requires write permission on the node of the leaving server.
func writesLeavingNode(a *Access, r *http.Request, who acl.Caller) error {
	return who.Require(acl.Node, acl.Write, a.NodeName(r.URL.Query().Get("id")))
}

// writesSomeNode requires write permission on any node, because released agents do not name theirs.
func writesSomeNode(_ *Access, _ *http.Request, who acl.Caller) error {
	return who.RequireAny(acl.Node, acl.Write)
}

// mayFollow requires write permission on the follower's own node. A server of another datacenter has no node here, so
// it needs read permission on everything in the feed.
func mayFollow(_ *Access, r *http.Request, who acl.Caller) error {
	query := r.URL.Query()
	switch node := query.Get(nodeParam); {
	case node != "":
		return who.Require(acl.Node, acl.Write, node)
	case query.Has(aclParam):
		return who.RequireBelow(acl.Node, acl.Write, "")
	}
	for _, of := range []acl.Resource{acl.Node, acl.Service, acl.Query, acl.Event} {
		if err := who.RequireBelow(of, acl.Read, ""); err != nil {
			return err
		}
	}
	return nil
}

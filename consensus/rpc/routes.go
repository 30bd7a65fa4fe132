package rpc

import (
	"net/http"

	"muster/catalog/acl"
)

// endpoint is a path of the server port, and who may call it.
type endpoint struct {
	method  string
	callers callers
	// One of the two serves the request: answer with a JSON reply, stream with a feed.
	answer func(*Server, *question) reply
	stream func(*Server, http.ResponseWriter, *http.Request, callers)
}

// routes is the permission table of the server port. All other paths go to the HTTP API, which has its own table.
var routes = map[string]endpoint{
	// These tell no more than /v1/status/ does.
	pathIndex: {method: http.MethodGet, callers: everyone, answer: (*Server).index},
	pathPeers: {method: http.MethodGet, callers: everyone, answer: (*Server).peers},

	// Servers need these to form a cluster, before any token exists.
	pathPromise:  {method: http.MethodGet, callers: servers, answer: (*Server).promise},
	pathStanding: {method: http.MethodGet, callers: servers, answer: (*Server).standing},

	pathLeave: {method: http.MethodGet, callers: leavingServer, answer: (*Server).leave},
	pathFeed:  {method: http.MethodGet, callers: followers, stream: (*Server).feed},
	pathDNS:   {method: http.MethodPost, callers: agents, answer: (*Server).dnsQuery},

	// The body decides: an update needs its TSIG signature, and a command needs its own permission.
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

// routeUpdate is the row for requests to pathDNS that carry a dynamic update.
const routeUpdate = pathDNS + "?" + updateParam

// routeName returns the key of a request in routes.
func routeName(r *http.Request) string {
	if r.URL.Path == pathDNS && r.URL.Query().Has(updateParam) {
		return routeUpdate
	}
	return r.URL.Path
}

// writesLeavingNode asks for the node of the server that leaves.
func writesLeavingNode(a *Access, r *http.Request, who acl.Caller) error {
	return who.Require(acl.Node, acl.Write, a.NodeName(r.URL.Query().Get("id")))
}

// writesSomeNode asks for the token of any agent. Released agents do not name their node.
func writesSomeNode(_ *Access, _ *http.Request, who acl.Caller) error {
	return who.RequireAny(acl.Node, acl.Write)
}

// mayFollow asks an agent for its own node. A server of another datacenter has no node here, so it must be allowed to read all that it gets.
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

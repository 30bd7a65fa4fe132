// Package dns turns DNS query messages into reply messages. It has no sockets.
//
// [Handler.ServeWire] is the slow path. It parses a query, resolves it with package resolve, forwards or signs it if
// needed, and writes the reply. A [Cache] is the fast path: it answers simple queries from packed responses without
// allocating. [Updater] applies dynamic updates on the leader. Package server connects all this to the network.
//
// Within this package the name dns is github.com/miekg/dns. DESIGN.md has the invariants.
package dns

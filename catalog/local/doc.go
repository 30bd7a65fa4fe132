// Package local holds the services and checks registered on this node, and syncs them to the catalog (anti-entropy).
//
// A [Store] holds registrations from config files, the agent's HTTP API and watched sources, with the latest result of
// each check. A [Syncer] compares the store with the node's rows in the catalog and sends the differences as commands.
//
// Invariants:
//
// The store is the authority for its node. The syncer restores missing rows and removes unknown ones, except those that
// the leader owns: serfHealth and the servers' service.
//
// An HTTP registration is on disk before it becomes visible. Every other change takes effect first, and is saved as soon
// as the disk allows. Check results never wait for the disk. The field names of saved records, tokens and journal entries
// are JSON keys, and must not change.
//
// The syncer has one command in flight at a time and sends failures first. Its snapshot may be stale, so it rewrites a
// row until a snapshot shows the last write.
//
// A change costs the same however many services the node has. An edit holds only what it changes, and each registration
// has its own file. The syncer and the probes read the store's [Changes]. A service stays in the syncer's comparison
// until both sides agree on it.
//
// Rows returned by a Store are shared and must not be modified.
package local

// Package kubernetes copies the Services of a Kubernetes cluster into the catalog.
//
//	API server --> kubeapi.Follow --> cache --> Settings.translate --> writer --> transactions
//	                                                                     ^
//	                                                      the agent's copy of the catalog
//
// A cluster has two nodes without an agent. One holds its instances, so they do not depend on the agent that wrote them.
// The other holds the [lease], a check that names the writing agent. It has its own node because a change of a node's
// check wakes the watchers of all services on that node.
//
// The invariants:
//   - Nothing is written before every resource has been listed completely. After a failure, the last state stays.
//   - Changes are taken only while no watch is behind the others.
//   - The lease is renewed only after a request has reached the storage of the API server. Open watches prove nothing.
//   - Every transaction compares the index of the lease. An agent that has lost the lease therefore writes nothing.
//   - The writer compares wanted and stored rows, and never replays events. A lost write, a restore and an operator's
//     deletion are all repaired that way.
//   - An instance that differs, and that the token may not correct, is removed.
//   - Only instances that carry the cluster's name are removed.
//
// All agents with the source follow the API server, so a takeover needs no new list. [role] has the election.
package kubernetes

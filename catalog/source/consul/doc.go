// Package consul syncs muster's catalog with a Consul cluster, so that each has the other's services and selected keys.
//
// Pure functions of both catalogs plan the changes ([Direction.Plan], [planKeys]). A [Mirror] applies them while its
// server is the leader.
//
// Every copied node and instance is marked in its meta, and marked rows are never copied. So rows never loop back, and
// there are no copies of copies, however many clusters share one Consul. The marks are the only persistent state.
//
// When many rows vanish at once, or Consul's index goes backwards, removals wait for [SettleTime].
package consul

// Package consul syncs muster's catalog with a Consul cluster, so that each has the other's services and selected keys.
//
// Functions of both catalogs plan the changes ([Direction.Plan], [keyPlanner]). A [Mirror] applies them, and a
// [Source] runs it while its server is the leader.
//
// Every copied node and instance is marked in its meta, and marked rows are never copied. So rows never loop back, and
// there are no copies of copies, however many clusters share one Consul. When many rows vanish at once, or Consul's
// index goes backwards, removals wait for [SettleTime].
//
// Keys have no room for a mark. A [record] for each prefix tells the next leader that the receiver's keys are copies.
// Without a valid record, nothing is overwritten or deleted until the operator confirms.
//
// Each key and node has one owner. The commands that work beside the sync ask [Owners], which reads the records and the
// marks.
package consul

// Package consul keeps the catalogs of muster and of a running Consul in line, so that each has the services of
// the other. What to do is planned by pure functions of both catalogs ([Direction.Plan], [planKeys]); [Mirror]
// carries it out while its server leads.
//
// A copy is marked in its meta. Marked rows are never copied, so nothing comes back to where it is from,
// and copies of copies cannot arise, however many clusters share one Consul.
package consul

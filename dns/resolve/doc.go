// Package resolve decides what a DNS name means. [Resolver.Resolve] is a pure function from a question and a [View] of
// the catalog to records and the [Reason] for them. The package also holds the DNS [Config].
//
// All other entry points share that code: [Resolver.ResolveTracked] and [Resolver.Absent] serve the answer cache,
// [Resolver.Explain] serves "muster why", [Signer] adds DNSSEC records, and [ZoneExporter] produces zone transfers.
//
// DESIGN.md has the invariants.
package resolve

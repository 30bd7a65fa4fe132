// Package answers is the answer cache. It packs an answer once into a [Response], keeps it in a [Table], and writes each
// reply from it without allocating.
//
// It knows nothing of settings, clients, recursors or signing keys. dns.Cache decides which response a query gets.
package answers

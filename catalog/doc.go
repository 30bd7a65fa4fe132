// Package catalog defines muster's domain: nodes, service instances, checks, keys, sessions and the other replicated
// rows, with their validation and error codes. It does no I/O and reads no clock.
//
// Package catalog/command defines the changes to these rows. Package catalog/state applies them and answers queries.
//
// Rows that a query returns are shared with all other readers. Copy a row before you change it.
package catalog

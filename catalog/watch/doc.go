// Package watch follows one catalog resource with blocking reads of the HTTP API, and calls a handler once per change.
//
// A watch reads, calls the handler, and then waits for a newer index. It does not read while the handler runs, so
// changes in that time are merged into one. Before it calls the handler, it records the index and a checksum, on disk
// if a file is configured. So a handler does not run twice for one index, even if the agent dies while it runs. The one
// exception is a handler that has failed, which a [LastRun] can repeat.
package watch

// Package transfer serves zone transfers (RFC 5936, RFC 1995) and notifies secondaries of changes (RFC 1996).
package transfer

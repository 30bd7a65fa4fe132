// Package tsig verifies queries that are signed with a shared key, and signs the replies (RFC 8945). It works on packed
// messages, so a zone transfer can be streamed.
package tsig

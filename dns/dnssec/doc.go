// Package dnssec signs RRsets online and proves that names and types do not exist (RFC 4034, RFC 4035, RFC 4470).
//
// It uses a single key for everything. A separate zone signing key limits the use of a stolen key only if a parent zone
// can publish a new one quickly. Zones like consul have no parent: every resolver has the key as its trust anchor. So a
// second key would only be one more secret to lose.
package dnssec

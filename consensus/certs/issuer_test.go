package certs

import (
	"crypto/tls"
	"crypto/x509"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestVerifiedChainCountsWhileItIsTrustedAndValid(t *testing.T) {
	for _, tc := range []struct {
		name, trusted string
		after         time.Duration
		want          bool
	}{
		{"nothing has changed", "old", 0, true},
		{"the CA is replaced", "new", 0, false},
		{"the peer's certificate has expired", "old", 2 * day, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			dir := newCertDir(t)
			dir.authority("old", 10*day)
			dir.authority("new", 10*day)
			dir.issue("old", "peer", "client", day)
			dir.issue(tc.trusted, "own", "server", 5*day)
			chain, err := Parse(slices.Concat(dir.read("peer.pem"), dir.read("old.pem")))
			if err != nil {
				t.Fatal(err)
			}
			store, err := New(dir.config(tc.trusted, "own"))
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(tc.after)
			peer := tls.ConnectionState{PeerCertificates: chain[:1], VerifiedChains: [][]*x509.Certificate{chain}}
			if err := store.CheckIssuerOf(peer); (err == nil) != tc.want {
				t.Errorf("%s: got %v, want trust: %t", tc.name, err, tc.want)
			}
		})
	}
}

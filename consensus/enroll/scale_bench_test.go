//go:build unix

package enroll

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"testing"

	"muster/consensus/certs"
	"muster/consensus/transport"
	"muster/contrib/testkit/testscale"
)

// withoutSession makes each connection a host's first.
type withoutSession struct{ *certs.Store }

func (s withoutSession) ClientConfig(datacenter string) *tls.Config {
	c := s.Store.ClientConfig(datacenter)
	c.ClientSessionCache = tls.NewLRUClientSessionCache(1)
	return c
}

// Each figure is the mean of 100 requests to a server that has the rows of all hosts. It includes the host's side.
func BenchmarkScaleCertificates(b *testing.B) {
	const sample = 100
	testscale.Sizes(b, func(b *testing.B, hosts int) {
		c := newCluster(b)
		for i := range hosts {
			c.admit(fmt.Sprint("host", i), c.founding.Clients)
		}
		h := must(c.enroll("web", c.founding.Clients))
		measure := func(name string, request func() error) {
			b.Run(name, func(b *testing.B) {
				testscale.Measure(b, sample, nil, func() {
					for range sample {
						if err := request(); err != nil {
							b.Fatal(err)
						}
					}
				})
			})
		}
		connect := func(policy transport.TLS) error {
			conn, err := c.connectWith(policy)
			if err != nil {
				return err
			}
			return conn.Close()
		}
		measure("connect", func() error { return connect(withoutSession{h.store}) })
		measure("resume", func() error { return connect(h.store) })
		renewer := c.renewer(h)
		measure("renew", func() error {
			_, err := renewer.ask(b.Context(), serverAddr)
			return err
		})

		// A server checks each open connection after a revocation.
		port := c.port(c.first)
		port.Enrolled, port.Refusal = true, &Refusal{}
		chain := []*x509.Certificate{h.store.Own().Leaf, must(certs.Parse([]byte(c.founding.Certificates.CA)))[0]}
		peer := tls.ConnectionState{PeerCertificates: chain[:1], VerifiedChains: [][]*x509.Certificate{chain}}
		measure("recheck", func() error { return port.CheckPeer(peer) })
	})
}

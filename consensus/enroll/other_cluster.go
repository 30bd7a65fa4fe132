package enroll

import (
	"context"
	"errors"
	"slices"
	"sync"

	"muster/consensus/certs"
)

// otherClusterError says that a server knows none of the CAs that the host trusts.
type otherClusterError struct {
	ca string // fingerprint of the one that it signs with
}

func (*otherClusterError) Error() string {
	return "this server belongs to another cluster: its CA is not the expected one, so nothing was sent to it"
}

// ForeignCAs returns, for each server port, the fingerprint of its CA if it knows none of the host's CAs. The entry is
// empty for a server of the host's cluster, and for one that does not answer. No secret is sent.
//
// Nothing vouches for a foreign server, so the result may only explain a refusal.
func (h Host) ForeignCAs(ctx context.Context, servers []string) []string {
	found := make([]string, len(servers))
	if len(h.CAs) == 0 {
		return found
	}

	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()

	var work sync.WaitGroup
	for i, addr := range servers {
		work.Go(func() {
			_, err := greet(ctx, h.Dial, fingerprints(h.CAs), addr)
			if other, is := errors.AsType[*otherClusterError](err); is {
				found[i] = other.ca
			}
		})
	}
	work.Wait()
	return found
}

// greet makes a server prove that it has one of the CAs, with a request that changes nothing.
func greet(ctx context.Context, dial Dial, cas []string, addr string) (reply, error) {
	key, _, err := certs.NewKey()
	if err != nil {
		return reply{}, err
	}
	own, err := selfSigned(key)
	if err != nil {
		return reply{}, err
	}

	c := client{dial: dial, cas: cas, own: own, anyClock: true, anyName: true}
	return c.ask(ctx, addr, request{Describe: true})
}

// InvitedElsewhere reports whether a ticket is known to come from another cluster than the host's.
//
// An unknown CA in the ticket is no proof: the host may have missed a replacement, and the servers then still know its
// CA. Nor does one friendly server prove the opposite: a rebuilt server that has founded its own cluster is still listed
// in the tickets of the first. So it counts what a server with the ticket's CA says.
func (h Host) InvitedElsewhere(ctx context.Context, t Ticket) bool {
	if t.CA == "" || slices.Contains(fingerprints(h.CAs), t.CA) {
		return false
	}
	return slices.Contains(h.ForeignCAs(ctx, t.Servers), t.CA)
}

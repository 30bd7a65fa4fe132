package transfer

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	mdns "github.com/miekg/dns"
)

// notify sends a NOTIFY with the zone's serial (RFC 1996).
func (f *secondary) notify(ctx context.Context, serial uint32) error {
	m := new(mdns.Msg).SetNotify(f.zone.Origin())
	m.Answer = []mdns.RR{f.zone.SOA(serial)}
	_, err := f.exchange(ctx, m)
	return err
}

// serial queries the secondary's serial.
func (f *secondary) serial(ctx context.Context) (uint32, error) {
	m := new(mdns.Msg).SetQuestion(f.zone.Origin(), mdns.TypeSOA)
	m.RecursionDesired = false
	reply, err := f.exchange(ctx, m)
	if err != nil {
		return 0, err
	}
	if i := slices.IndexFunc(reply.Answer, func(rr mdns.RR) bool { return rr.Header().Rrtype == mdns.TypeSOA }); i >= 0 && reply.Authoritative {
		return reply.Answer[i].(*mdns.SOA).Serial, nil
	}
	return 0, fmt.Errorf("%w, it says %s", errNoCopy, mdns.RcodeToString[reply.Rcode])
}

var errNoCopy = errors.New("it has no copy of the zone")

func (f *secondary) exchange(ctx context.Context, m *mdns.Msg) (*mdns.Msg, error) {
	c := &mdns.Client{Timeout: replyTimeout, Dialer: &net.Dialer{Timeout: replyTimeout, LocalAddr: f.set.sourceFor(f.addr.Addr())}}
	if name := f.set.cfg.Key; name != "" {
		key := f.State.Snapshot().TSIGKey(name)
		if key == nil {
			return nil, fmt.Errorf("there is no key %q (dns_config.transfer.key)", name)
		}
		owner := mdns.Fqdn(key.Name)
		c.TsigSecret = map[string]string{owner: base64.StdEncoding.EncodeToString(key.Secret)}
		m.SetTsig(owner, mdns.Fqdn(key.Algorithm), 300, time.Now().Unix())
	}
	reply, _, err := c.ExchangeContext(ctx, m, f.addr.String())
	if err == nil && f.set.cfg.Key != "" && reply.IsTsig() == nil { // miekg/dns accepts an unsigned reply
		return nil, fmt.Errorf("its reply (%s) is not signed: does it know key %q (dns_config.transfer.key)?", mdns.RcodeToString[reply.Rcode], f.set.cfg.Key)
	}
	return reply, err
}

// sourceFor returns the source address for messages to a secondary, or nil for any. Secondaries expect NOTIFY from the
// address that they transfer from, so it is a listen address if DNS has specific ones.
func (z *zones) sourceFor(to netip.Addr) net.Addr {
	for _, text := range z.listens {
		a, err := netip.ParseAddrPort(text)
		if err != nil || a.Addr().IsUnspecified() || a.Addr().Is4() != to.Unmap().Is4() || a.Addr().IsLoopback() != to.IsLoopback() {
			continue
		}
		return net.UDPAddrFromAddrPort(netip.AddrPortFrom(a.Addr(), 0))
	}
	return nil
}

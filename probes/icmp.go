package probes

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"time"

	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"

	"muster/catalog"
)

// icmpFamily holds the echo parameters of one IP version.
type icmpFamily struct {
	network, wildcard string
	request           icmp.Type
	reply             icmp.Type
	protocol          int // IP protocol number
}

func familyOf(ip netip.Addr) icmpFamily {
	if ip.Is4() {
		return icmpFamily{"udp4", "0.0.0.0", ipv4.ICMPTypeEcho, ipv4.ICMPTypeEchoReply, 1}
	}
	return icmpFamily{"udp6", "::", ipv6.ICMPTypeEchoRequest, ipv6.ICMPTypeEchoReply, 58}
}

// openICMP prepares a ping check. It keeps no state between probes.
func openICMP(_ *catalog.CheckDefinition, policy *egress) (probe, func()) {
	return func(ctx context.Context, def *catalog.CheckDefinition) Result {
		return probeICMP(ctx, def, policy)
	}, func() {}
}

// probeICMP sends one echo request over a datagram socket. That needs no privileges, but the system must allow it. The
// kernel delivers each reply to the right socket.
func probeICMP(ctx context.Context, def *catalog.CheckDefinition, policy *egress) Result {
	what := "ICMP echo " + def.ICMP
	addrs, err := net.DefaultResolver.LookupIPAddr(ctx, def.ICMP) // LookupNetIP loses the zone
	if err != nil {
		return errorResult(ctx, what, err)
	}
	ip, _ := netip.AddrFromSlice(addrs[0].IP) // a resolved address is always valid
	ip = ip.Unmap().WithZone(addrs[0].Zone)
	if err := policy.allow(ip); err != nil {
		return errorResult(ctx, what, err)
	}
	f := familyOf(ip)
	conn, err := icmp.ListenPacket(f.network, f.wildcard)
	if errors.Is(err, os.ErrPermission) {
		err = fmt.Errorf("this system does not let the agent ping (on Linux, net.ipv4.ping_group_range must include its group): %w", err)
		if policy.restricted() { // an external probe: abstain, since another agent may be allowed to ping
			err = &deniedError{err}
		}
	}
	if err != nil {
		return errorResult(ctx, what, err)
	}
	defer conn.Close()
	release := context.AfterFunc(ctx, func() { conn.SetDeadline(time.Unix(1, 0)) })
	defer release()
	sent, payload := time.Now(), fmt.Appendf(nil, "muster %016x", rand.Uint64())
	echo := icmp.Message{Type: f.request, Body: &icmp.Echo{Seq: 1, Data: payload}}
	packet, err := echo.Marshal(nil)
	if err != nil {
		return errorResult(ctx, what, err)
	}
	if _, err := conn.WriteTo(packet, &net.UDPAddr{IP: ip.AsSlice(), Zone: ip.Zone()}); err != nil {
		return errorResult(ctx, what, err)
	}
	if err := awaitEcho(conn, f, payload); err != nil {
		return errorResult(ctx, what, err)
	}
	return Result{Status: catalog.Passing, Output: fmt.Sprintf("%s: answer from %v in %v", what, ip, time.Since(sent).Round(time.Microsecond))}
}

// awaitEcho reads until it gets the reply that carries payload. It skips late and unrelated replies.
func awaitEcho(conn *icmp.PacketConn, f icmpFamily, payload []byte) error {
	buf := make([]byte, 1500)
	for {
		n, _, err := conn.ReadFrom(buf)
		if err != nil {
			return err
		}
		m, err := icmp.ParseMessage(f.protocol, buf[:n])
		if err != nil || m.Type != f.reply {
			continue
		}
		if echo, ok := m.Body.(*icmp.Echo); ok && string(echo.Data) == string(payload) {
			return nil
		}
	}
}

package dns

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"log/slog"
	"net/netip"
	"runtime/debug"
	"sync"
	"time"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/pkg/throttle"
	"muster/dns/tsig"
	"muster/dns/update"
	"muster/metrics"
)

// Updater makes dynamic updates on the leader (RFC 2136): it checks the signature, decides by the newest rows, and commits what comes of it.
type Updater struct {
	Handler  *Handler
	Snapshot func() *catalog.Snapshot
	// Commit writes a command into the log. When it returns, Snapshot shows it.
	Commit func(context.Context, catalog.Command) (catalog.Result, error)
	Logger *slog.Logger
	// Metrics counts the updates. Nil: nobody does.
	Metrics *metrics.Updates

	one    sync.Mutex // at a time, so that one does not spoil the other's check
	past   pastUpdates
	denied throttle.Log // messages without a good signature
}

// maxTries is how often an update is decided anew because another server changed records in between.
const maxTries = 5

// Answer makes the update of a message and returns the reply. An error means that nobody knows whether it was made: then there is no reply.
func (u *Updater) Answer(ctx context.Context, client netip.Addr, wire []byte) (reply []byte, err error) {
	head, ok := readHead(wire)
	if !ok || head.response || head.opcode != dns.OpcodeUpdate {
		return nil, nil
	}
	defer func() {
		if p := recover(); p != nil {
			u.Logger.Error("dns update failed", "message", hex.EncodeToString(wire), "panic", p, "stack", string(debug.Stack()))
			reply, err = u.bare(head, wire, dns.RcodeServerFailure), nil
		}
	}()
	rows := u.Snapshot()
	if keys, _ := rows.TSIGKeys(); len(keys) == 0 {
		return u.bare(head, wire, dns.RcodeNotImplemented), nil // as before there were updates
	}
	now := time.Now()
	rest, signature, err := tsig.Verify(wire, rows.TSIGKey, now)
	m := new(dns.Msg)
	if err != nil || m.Unpack(rest) != nil || len(m.Question) != 1 || m.Question[0].Qtype != dns.TypeSOA {
		return u.bare(head, wire, dns.RcodeFormatError), nil
	}
	refused, repeated, err := u.decide(ctx, m, signature)
	switch {
	case err != nil:
		u.Metrics.Answered("failed")
	case repeated:
		u.Metrics.Answered("repeated")
	case refused != nil:
		u.Metrics.Answered("refused")
	default:
		u.Metrics.Answered("made")
	}
	if errors.Is(err, catalog.ErrOutcomeUnknown) {
		return nil, err
	}
	if err != nil {
		refused = &update.Refusal{Rcode: dns.RcodeServerFailure, Text: err.Error()}
	}
	u.log(client, m, signature, refused)
	out := new(dns.Msg)
	out.SetReply(m)
	var text string
	if refused != nil {
		out.Rcode, text = refused.Rcode, refused.Text
	}
	if o := m.IsEdns0(); o != nil {
		own := opt(o.Do())
		if text != "" {
			own.Option = append(own.Option, &dns.EDNS0_EDE{InfoCode: dns.ExtendedErrorCodeOther, ExtraText: text[:min(len(text), maxText)]})
		}
		out.Extra = []dns.RR{own}
	}
	packed, err := out.Pack()
	if err != nil {
		return u.bare(head, wire, dns.RcodeServerFailure), nil
	}
	if signature != nil {
		packed = signature.Sign(packed, now)
	}
	return packed, nil
}

// bare says no more than a code.
func (u *Updater) bare(head head, wire []byte, rcode int) []byte {
	return u.Handler.bare(head, wire, rcode, "other").wire
}

// decide checks who asks, and makes the update unless the very same message was answered before.
func (u *Updater) decide(ctx context.Context, m *dns.Msg, signature *tsig.Signature) (refused *update.Refusal, repeated bool, err error) {
	switch {
	case signature == nil:
		return &update.Refusal{Rcode: dns.RcodeRefused, Text: "updates have to be signed with a key"}, false, nil
	case signature.Error != 0:
		return &update.Refusal{Rcode: dns.RcodeNotAuth, Text: "TSIG: " + dns.RcodeToString[int(signature.Error)]}, false, nil
	}
	u.one.Lock()
	defer u.one.Unlock()
	if err := ctx.Err(); err != nil { // others took all of its time
		return nil, false, err
	}
	if rcode, known := u.past.find(signature); known {
		if rcode != dns.RcodeSuccess {
			refused = &update.Refusal{Rcode: rcode, Text: "the same message was refused before"}
		}
		return refused, true, nil
	}
	if refused, err = u.commit(ctx, m, signature); err != nil {
		return nil, false, err
	}
	rcode := dns.RcodeSuccess
	if refused != nil {
		rcode = refused.Rcode
	}
	u.past.add(signature, rcode, time.Now())
	return refused, false, nil
}

// commit checks what is asked for, and commits the change.
func (u *Updater) commit(ctx context.Context, m *dns.Msg, signature *tsig.Signature) (*update.Refusal, error) {
	set := u.Handler.current.Load()
	for range maxTries {
		rows := u.Snapshot()
		z := set.resolver.updated(m.Question[0], u.Handler.src.View(), rows)
		if z == nil {
			return &update.Refusal{Rcode: dns.RcodeNotAuth, Text: m.Question[0].Name + " is not a zone of this server"}, nil
		}
		key := rows.TSIGKey(signature.Key.Name)
		if key == nil || !bytes.Equal(key.Secret, signature.Key.Secret) {
			return &update.Refusal{Rcode: dns.RcodeRefused, Text: "the key was deleted, or has another secret now"}, nil
		}
		change, refused := update.Evaluate(m, z, rows, key, time.Now())
		if change == nil || refused != nil {
			return refused, nil
		}
		res, err := u.Commit(ctx, change)
		switch {
		case catalog.CodeOf(err) == catalog.TooLarge:
			return &update.Refusal{Rcode: dns.RcodeRefused, Text: err.Error()}, nil
		case err != nil || res.OK:
			return nil, err
		}
	}
	return nil, errors.New("other updates came in between")
}

func (u *Updater) log(client netip.Addr, m *dns.Msg, signature *tsig.Signature, refused *update.Refusal) {
	key := ""
	if signature != nil && signature.Key != nil {
		key = signature.Key.Name
	}
	if refused == nil {
		u.Logger.Debug("dns update made", "client", client, "key", key, "zone", m.Question[0].Name, "changes", len(m.Ns))
		return
	}
	if signature != nil && signature.Error == 0 || u.denied.Allow() {
		u.Logger.Info("dns update refused", "client", client, "key", key, "zone", m.Question[0].Name, "why", refused.Error())
	}
}

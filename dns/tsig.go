package dns

import (
	"context"
	"encoding/binary"
	"runtime/debug"
	"time"

	"github.com/miekg/dns"

	"muster/catalog/dynamic"
	"muster/catalog/state"
	"muster/dns/internal/wire"
	"muster/dns/tsig"
)

// Transfers serves zone transfers.
type Transfers interface {
	// Transfer answers an AXFR or IXFR query with any number of writes, but only one over UDP. The query's TSIG record
	// has been verified and removed. key is the key that signed it, or nil.
	Transfer(ctx context.Context, w ResponseWriter, query []byte, key *dynamic.Key)
}

// tsigWriter signs each reply to a signed query.
type tsigWriter struct {
	ResponseWriter
	signature *tsig.Signature
}

// Write implements ResponseWriter. A UDP reply without space for the signature is truncated.
func (w *tsigWriter) Write(reply []byte) error {
	if w.UDP() && len(reply)+w.signature.Size() > wire.UDPSize {
		reply = cutToQuestion(reply)
	}
	return w.ResponseWriter.Write(w.signature.Sign(reply, time.Now()))
}

// cutToQuestion returns a truncated reply without records.
func cutToQuestion(reply []byte) []byte {
	end, ok := wire.SkipQuestions(reply, binary.BigEndian.Uint16(reply[4:]))
	if !ok {
		return reply
	}
	reply = append([]byte(nil), reply[:end]...)
	reply[2] |= 1 << 1 // TC
	clear(reply[6:wire.HeaderSize])
	return reply
}

// preprocess verifies a query's TSIG and hands zone transfers to Transfers. If done is false, the caller answers the
// returned query, which has no TSIG record, through the returned writer. That writer signs the reply, as secondaries
// expect for SOA queries too. If there are no keys, signatures are ignored; see also forwardSignedSOA.
func (h *Handler) preprocess(ctx context.Context, w ResponseWriter, head wire.Header, msg []byte) (_ ResponseWriter, _ wire.Header, _ []byte, done bool) {
	defer func() {
		if p := recover(); p != nil { // a bug must not stop the agent
			h.log.Error("panic in a TSIG query or zone transfer", "client", w.Client(), "panic", p, "stack", string(debug.Stack()))
			done = true
		}
	}()
	end, _, ok := wire.SkipName(msg, wire.HeaderSize)
	if end += 4; head.Opcode != dns.OpcodeQuery || head.Counts[0] != 1 || !ok || len(msg) < end {
		return w, head, msg, false
	}
	_, stream := w.(StreamWriter) // HTTPS and QUIC carry a single reply
	qtype := binary.BigEndian.Uint16(msg[end-4:])
	copies := qtype == dns.TypeAXFR || qtype == dns.TypeIXFR
	var key *dynamic.Key
	if snap := h.keyring(head, msg[end:]); snap != nil {
		query, signature, err := tsig.Verify(msg, snap.TSIGKey, time.Now())
		if err != nil && copies {
			h.write(w, h.errorReply(head, msg, dns.RcodeFormatError, "other"))
			return w, head, msg, true
		}
		if err == nil && signature != nil { // other malformed queries get their error later
			w, msg, key = &tsigWriter{w, signature}, query, signature.Key
			head, _ = wire.ReadHeader(msg)
			if signature.Error != 0 {
				if h.badTSIGLog.Allow() {
					h.log.Info("signature of a dns query refused", "client", w.Client(), "error", dns.RcodeToString[int(signature.Error)])
				}
				h.write(w, h.errorReply(head, msg, dns.RcodeNotAuth, "other"))
				return w, head, msg, true
			}
		}
	}
	if copies && h.transfers != nil && (stream || w.UDP()) {
		endTurn(ctx)
		h.transfers.Transfer(ctx, w, msg, key)
		return w, head, msg, true
	}
	return w, head, msg, false
}

// forwardSignedSOA has a server answer an SOA query with a TSIG record, because a client agent has no keys. nsupdate
// finds the zone of a name that way, and rejects an unsigned reply. If ok is false, this agent answers itself.
func (h *Handler) forwardSignedSOA(ctx context.Context, head wire.Header, msg []byte, q *query, code int) (r reply, ok bool) {
	if h.fetcher == nil || code != dns.RcodeSuccess || head.Counts[3] == 0 || q.question.Qtype != dns.TypeSOA || !hasTSIG(msg) {
		return r, false
	}
	ctx, cancel := context.WithTimeout(ctx, signingWait)
	defer cancel()
	endTurn(ctx)
	packed, err := h.fetcher.servers.Query(ctx, msg)
	if err != nil {
		h.log.Debug("cannot forward a dns query with a TSIG record", "error", err)
	}
	// A server without keys ignores the signature. Its answer would give anybody the server's permissions.
	if err != nil || !hasTSIG(packed) {
		return r, false
	}
	if q.udp && len(packed) > wire.UDPSize {
		packed = cutToQuestion(packed)
	}
	return reply{msg: packed, rcode: int(packed[3] & 0xf), qtype: "SOA"}, true
}

func hasTSIG(msg []byte) bool {
	m := new(dns.Msg)
	return m.Unpack(msg) == nil && m.IsTsig() != nil
}

// keyring returns the snapshot with the TSIG keys, or nil if there are no keys or the query cannot be signed. rest is
// what follows the question.
func (h *Handler) keyring(head wire.Header, rest []byte) *state.Snapshot {
	if !maySign(head, rest) {
		return nil
	}
	if snap := h.src.View().Snapshot; snap != nil && snap.HasTSIGKeys() {
		return snap
	}
	return nil
}

// maySign reports whether a TSIG record may follow the question. Most queries have only an OPT record there.
func maySign(h wire.Header, rest []byte) bool {
	return h.Counts[3] > 1 || h.Counts[3] == 1 && (len(rest) < 3 || rest[0] != 0 || binary.BigEndian.Uint16(rest[1:]) != dns.TypeOPT)
}

func (h *Handler) write(w ResponseWriter, r reply) {
	if err := w.Write(r.msg); err != nil {
		h.log.Debug("dns reply not sent", "client", w.Client(), "error", err)
	}
}

package dns

import (
	"context"
	"encoding/binary"
	"runtime/debug"
	"time"

	"github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/dynamic"
	"muster/dns/tsig"
)

// Transfers answers those who copy the zones.
type Transfers interface {
	// Transfer answers a query of type AXFR or IXFR, by as many writes to w as it takes. The query has no signature any more; key is the one
	// that it was signed with, nil if it was not. Over UDP there is one write.
	Transfer(ctx context.Context, w ResponseWriter, query []byte, key *dynamic.Key)
}

// signedWriter signs each reply to a signed query.
type signedWriter struct {
	ResponseWriter
	signature *tsig.Signature
}

// Write implements ResponseWriter. A reply over UDP that has no room for the signature sends the client to TCP.
func (w *signedWriter) Write(reply []byte) error {
	if w.UDP() && len(reply)+w.signature.Size() > ownSize {
		reply = cutToQuestion(reply)
	}
	return w.ResponseWriter.Write(w.signature.Sign(reply, time.Now()))
}

// cutToQuestion returns a truncated reply without records.
func cutToQuestion(reply []byte) []byte {
	end, ok := skipQuestions(reply, binary.BigEndian.Uint16(reply[4:]))
	if !ok {
		return reply
	}
	reply = append([]byte(nil), reply[:end]...)
	reply[2] |= 1 << 1 // TC
	clear(reply[6:headSize])
	return reply
}

// special checks the signature of a query, and has those answered that ask for a copy of a zone. Who signs expects a signed reply, which
// secondary servers do for SOA queries too. It returns the query without signature, unless it is done with it. Without any keys
// signatures are ignored, as on client agents.
func (h *Handler) special(ctx context.Context, w ResponseWriter, head head, wire []byte) (_ ResponseWriter, _ head, _ []byte, done bool) {
	defer func() {
		if p := recover(); p != nil { // a bug that must not take the agent down
			h.log.Error("signed dns query or zone transfer failed", "client", w.Client(), "panic", p, "stack", string(debug.Stack()))
			done = true
		}
	}()
	end, _, ok := skipName(wire, headSize)
	if end += 4; head.opcode != dns.OpcodeQuery || head.counts[0] != 1 || !ok || len(wire) < end {
		return w, head, wire, false
	}
	_, stream := w.(StreamWriter) // HTTPS takes one message alone
	qtype := binary.BigEndian.Uint16(wire[end-4:])
	copies := qtype == dns.TypeAXFR || qtype == dns.TypeIXFR
	var key *dynamic.Key
	if snap := h.keyring(head, wire[end:]); snap != nil {
		query, signature, err := tsig.Verify(wire, snap.TSIGKey, time.Now())
		if err != nil && copies {
			h.write(w, h.bare(head, wire, dns.RcodeFormatError, "other"))
			return w, head, wire, true
		}
		if err == nil && signature != nil { // other malformed queries get their error later on
			w, wire, key = &signedWriter{w, signature}, query, signature.Key
			head, _ = readHead(wire)
			if signature.Error != 0 {
				if h.unsealed.Allow() {
					h.log.Info("signature of a dns query refused", "client", w.Client(), "error", dns.RcodeToString[int(signature.Error)])
				}
				h.write(w, h.bare(head, wire, dns.RcodeNotAuth, "other"))
				return w, head, wire, true
			}
		}
	}
	if copies && h.transfers != nil && (stream || w.UDP()) {
		h.transfers.Transfer(ctx, w, wire, key)
		return w, head, wire, true
	}
	return w, head, wire, false
}

// keyring returns the rows with the keys for a query that may be signed, given what follows its question; nil: there are none.
func (h *Handler) keyring(head head, rest []byte) *catalog.Snapshot {
	if !maySign(head, rest) {
		return nil
	}
	if snap := h.src.View().Snapshot; snap != nil && snap.HasTSIGKeys() {
		return snap
	}
	return nil
}

// maySign reports whether there may be a signature in what follows the question. Most queries have an OPT record there and nothing else.
func maySign(h head, rest []byte) bool {
	return h.counts[3] > 1 || h.counts[3] == 1 && (len(rest) < 3 || rest[0] != 0 || binary.BigEndian.Uint16(rest[1:]) != dns.TypeOPT)
}

func (h *Handler) write(w ResponseWriter, r reply) {
	if err := w.Write(r.wire); err != nil {
		h.log.Debug("dns reply not sent", "client", w.Client(), "error", err)
	}
}

package rpc

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/consensus/liveness"
)

// Paths of the server port. Paths under /v1/ go to the HTTP API.
const (
	pathApply = "/rpc/apply"
	pathIndex = "/rpc/index"
	pathPeers = "/rpc/peers"
	pathFeed  = "/rpc/feed"
	pathCalls = "/rpc/calls"
)

// relayParam asks a follower to forward the request to the leader. The follower removes it, so there is at most one
// extra hop.
const relayParam = "relay"

// clientHeader marks the requests of a client agent, which waits only for reply.Needed.
const clientHeader = "Muster-Client"

// waitHeader carries the caller's remaining timeout in milliseconds. A deadline would not work, because clocks differ.
const waitHeader = "Muster-Wait"

const (
	// maxReplyBytes is the size limit of a reply. A batch has at most tens of thousands of short outcomes.
	maxReplyBytes = 8 << 20
)

// effect says what happened to a request. The values are part of the protocol.
type effect string

const (
	// effectFinal means that the reply is the outcome, which may be a refusal.
	effectFinal effect = ""
	// effectNotLeader means that nothing was written because this server does not lead. reply.Leader may.
	effectNotLeader effect = "elsewhere"
	// effectNone means that nothing was or will be written. A retry may succeed.
	effectNone effect = "nothing"
	// effectUnknown means that the command may have been written, or may still be.
	effectUnknown effect = "unknown"
	// effectTooLate means that this attempt wrote nothing and a retry will not. Earlier attempts may have committed.
	effectTooLate effect = "late"
)

// reply is the body of every response under /rpc/, except a feed. Its field names are JSON keys.
type reply struct {
	Effect  effect          `json:"Fate,omitempty"` // the key is that of the first release
	Leader  string          `json:",omitempty"`     // "" if none is known
	Index   uint64          `json:",omitempty"`     // the state must reach this index to show the result
	Lineage catalog.Lineage `json:",omitzero"`      // the lineage of Index
	// Needed replaces Index for a client, whose copy has no keys.
	Needed uint64 `json:",omitempty"`
	// ACLIndex is that of the last change of ACLs, for a secondary datacenter.
	ACLIndex uint64          `json:",omitempty"`
	Peers    []string        `json:",omitempty"`
	Status   *ServerStatus   `json:"Standing,omitempty"`
	Leases   liveness.Leases `json:",omitzero"`
	Message  []byte          `json:",omitempty"` // a DNS response
	outcome
	Batch []outcome       `json:",omitempty"`
	Data  json.RawMessage `json:",omitempty"` // command.Result.Data
}

// outcome is the wire form of a command.Outcome.
type outcome struct {
	OK   bool         `json:",omitempty"`
	Code catalog.Code `json:",omitempty"` // empty on success
	Text string       `json:",omitempty"`
}

func outcomeOf(ok bool, err error) outcome {
	o := outcome{OK: ok}
	if err != nil {
		o.Code, o.Text = catalog.CodeOf(err), err.Error()
	}
	return o
}

// err returns the error that was sent. A code that this build does not know becomes Internal.
func (o outcome) err() error {
	switch o.Code {
	case "":
		return nil
	case catalog.Internal, catalog.Invalid, catalog.NotFound, catalog.Conflict, catalog.Denied, catalog.TooLarge, catalog.Unavailable, catalog.Busy, catalog.Full:
		return catalog.Errorf(o.Code, "%s", o.Text)
	}
	return catalog.Errorf(catalog.Internal, "%s (%.20q)", o.Text, o.Code)
}

// replyTo returns the reply to a write.
func replyTo(res command.Result, err error) reply {
	r := reply{outcome: outcomeOf(res.OK, err), Effect: effectOf(err), Data: res.Data}
	if len(r.Data) > maxReplyBytes-1<<10 {
		r.Data = nil // too large for the caller, which then treats the write as done and its result as lost
	}
	for _, o := range res.Batch {
		r.Batch = append(r.Batch, outcomeOf(o.OK, o.Err))
	}
	return r
}

// result returns the outcome of a write.
func (r reply) result() (command.Result, error) {
	res := command.Result{OK: r.OK, Data: r.Data}
	for _, o := range r.Batch {
		res.Batch = append(res.Batch, command.Outcome{OK: o.OK, Err: o.err()})
	}
	if r.Effect == effectFinal {
		return res, r.outcome.err()
	}
	return res, r.Effect.err(r.Text)
}

// err returns the Unavailable error for a write with this effect. It removes an effect's text from the start of reason.
func (f effect) err(reason string) error {
	if f == effectTooLate {
		return catalog.Errorf(catalog.Unavailable, "%w", command.ErrTooLate)
	}
	for _, known := range []error{command.ErrNothingWritten, command.ErrOutcomeUnknown} {
		reason = strings.TrimPrefix(reason, known.Error()+": ")
	}
	if f == effectUnknown {
		return catalog.Errorf(catalog.Unavailable, "%w: %s", command.ErrOutcomeUnknown, reason)
	}
	return catalog.Errorf(catalog.Unavailable, "%w: %s", command.ErrNothingWritten, reason)
}

// decodeReply reads and validates a reply.
func decodeReply(from io.Reader) (reply, error) {
	body, err := io.ReadAll(io.LimitReader(from, maxReplyBytes+1))
	if err != nil {
		return reply{}, fmt.Errorf("reply: %w", err)
	}
	return parseReply(body)
}

func parseReply(body []byte) (reply, error) {
	if len(body) > maxReplyBytes {
		return reply{}, fmt.Errorf("reply is over %d bytes", maxReplyBytes)
	}
	var r reply
	if err := json.Unmarshal(body, &r); err != nil {
		return reply{}, fmt.Errorf("reply: %w", err)
	}
	switch r.Effect {
	case effectFinal, effectNotLeader:
	case effectNone, effectUnknown, effectTooLate:
		if r.Code == "" {
			return reply{}, fmt.Errorf("reply: effect %q without an error", r.Effect)
		}
	default:
		return reply{}, fmt.Errorf("reply: effect %.20q is unknown", r.Effect)
	}
	return r, nil
}

// send writes a reply. It ignores write errors, which mean that the client is gone.
func (r reply) send(w http.ResponseWriter) {
	body, err := json.Marshal(r)
	if err != nil {
		panic("rpc: encode reply: " + err.Error()) // cannot happen: it holds only strings and numbers
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	_, _ = w.Write(body)
}

// setWait tells the server how long the caller will wait.
func setWait(h http.Header, deadline time.Time) {
	h.Set(waitHeader, strconv.FormatInt(max(time.Until(deadline).Milliseconds(), 1), 10))
}

// waitOf reads what setWait wrote. The default is defaultWait, and the limit maxWait.
func waitOf(h http.Header) (time.Duration, error) {
	text := h.Get(waitHeader)
	if text == "" {
		return defaultWait, nil
	}
	ms, err := strconv.ParseUint(text, 10, 63)
	if err != nil {
		return 0, catalog.Errorf(catalog.Invalid, "%s: %.20q is not a number of milliseconds", waitHeader, text)
	}
	return time.Duration(min(ms, uint64(maxWait.Milliseconds()))) * time.Millisecond, nil
}

const (
	defaultWait = 10 * time.Second
	maxWait     = time.Minute
)

// effectOf classifies an error of Member.Apply. An Unavailable without further detail counts as an unknown outcome.
func effectOf(err error) effect {
	switch {
	case err == nil:
		return effectFinal
	case errors.Is(err, command.ErrTooLate):
		return effectTooLate
	case errors.Is(err, command.ErrOutcomeUnknown):
		return effectUnknown
	case errors.Is(err, command.ErrNothingWritten):
		return effectNone
	case catalog.CodeOf(err) == catalog.Unavailable:
		return effectUnknown
	}
	return effectFinal
}

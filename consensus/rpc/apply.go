package rpc

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"muster/catalog"
	"muster/catalog/command"
)

// write is a command on its way to the leader.
type write struct {
	command        command.Command
	origin         func() uint64 // returns an index that the log is known to have passed, or 0
	once           *command.Once // the command, if it was wrapped here
	idempotent     bool          // may be retried after an unknown outcome
	parts          int           // number of commands in a batch
	encoded        []byte        // set when it is first forwarded
	outcomeUnknown bool          // the outcome of some attempt is unknown
	forwarded      bool          // sent to another server at least once
}

// Apply commits a command, locally if this server leads, and otherwise at the leader. It waits through elections and
// retries when that is safe, until ctx ends, or for 10 s if ctx has no deadline. It then waits up to a second for the
// local state to show the write. A client does not wait for keys and sessions, which it does not hold.
//
// An error that is not the command's own is Busy, Full or Unavailable. The last wraps command.ErrNothingWritten or
// command.ErrOutcomeUnknown.
func (f *Forwarder) Apply(ctx context.Context, c command.Command) (command.Result, error) {
	ctx, cancel := withDefaultTimeout(ctx)
	defer cancel()
	w := &write{command: c, origin: f.origin, idempotent: isIdempotent(c)}
	if b, ok := c.(*command.Batch); ok {
		w.parts = len(b.Commands)
	}
	res, err := f.commit(ctx, w)
	if w.forwarded {
		f.cfg.Metrics.Forwarded(resultOf(err))
	}
	return res, err
}

// commit retries until the outcome is final or no retry is possible.
func (f *Forwarder) commit(ctx context.Context, w *write) (command.Result, error) {
	began := time.Now()
	for attempt := 0; ; attempt++ {
		leader, changed := f.leader()
		addr, relay := f.target(leader, attempt)
		res, eff, err := f.try(ctx, addr, relay, w)
		switch code := catalog.CodeOf(err); {
		case code == catalog.Busy && !w.outcomeUnknown:
			// An attempt that the deadline cuts short has an unknown outcome, so the last one must have time.
			if end, _ := ctx.Deadline(); time.Until(end) < f.cfg.Attempt || !f.pause(ctx, changed, attempt) {
				return res, err
			}
			continue
		case code == catalog.Busy, code == catalog.Full && w.outcomeUnknown: // it says nothing of the earlier attempt
			eff = effectNone
		case code == catalog.Denied && w.outcomeUnknown: // a leader checks the token before it looks for an earlier attempt
			return command.Result{}, w.failure(err)
		case eff == effectFinal:
			return res, err
		}
		again := eff != effectTooLate || !w.outcomeUnknown && w.rewrap()
		w.outcomeUnknown = w.outcomeUnknown || eff == effectUnknown
		if w.outcomeUnknown && !w.idempotent || !again {
			return command.Result{}, w.failure(err)
		}
		if !f.pause(ctx, changed, attempt) {
			return command.Result{}, w.failure(f.withCause(err, began))
		}
		f.cfg.Metrics.Retried("write")
	}
}

// try makes one attempt at addr, which is the leader or, with relay, a server that forwards to it.
func (f *Forwarder) try(ctx context.Context, addr string, relay bool, w *write) (command.Result, effect, error) {
	switch {
	case f.leads(addr):
		if !w.idempotent && len(f.cfg.Member.Peers()) > 1 { // a single server cannot be deposed, so no other leader can commit a lost attempt
			w.makeIdempotent()
		}
		res, err := f.cfg.Member.Apply(ctx, w.command)
		return res, effectOf(err), err
	case addr == "":
		return command.Result{}, effectNone, f.noLeaderError()
	}
	return f.forward(ctx, addr, relay, w)
}

// forward sends the command to another server.
func (f *Forwarder) forward(ctx context.Context, addr string, relay bool, w *write) (command.Result, effect, error) {
	w.forwarded = true
	if err := w.encode(); err != nil {
		return command.Result{}, effectFinal, err
	}
	r, sent, err := f.callLeader(ctx, addr, query{path: pathApply, body: w.encoded, relay: relay, short: hasShortResult(w.command)})
	switch {
	case err != nil && sent:
		return command.Result{}, effectUnknown, err
	case err != nil:
		return command.Result{}, effectNone, err
	case r.Effect == effectNotLeader:
		return command.Result{}, effectNone, fmt.Errorf("%s is not the leader", addr)
	}
	raise(&f.seenIndex, r.Index)
	res, err := r.result()
	if r.Effect == effectFinal && err == nil && len(res.Batch) != w.parts {
		return command.Result{}, effectFinal, fmt.Errorf("%s answered a batch of %d commands with %d outcomes", addr, w.parts, len(res.Batch))
	}
	if r.Effect == effectFinal {
		f.shown.note(r.Index, r.Leader)
		f.local.catchUp(ctx, f.neededIndex(r))
	}
	return res, r.Effect, err
}

// hasShortResult reports whether the result of a command has no values of keys.
func hasShortResult(c command.Command) bool {
	readsKeys := func(op command.TxnOp) bool { return op.KV != nil && strings.HasPrefix(op.KV.Verb, "get") }
	return !slices.ContainsFunc(command.Parts(c), func(part command.Command) bool {
		txn, is := part.(*command.Txn)
		return is && slices.ContainsFunc(txn.Ops, readsKeys)
	})
}

// makeIdempotent wraps the command in a Once. It must be called before the first attempt.
func (w *write) makeIdempotent() {
	if !w.idempotent {
		w.once = wrapOnce(w.command, w.origin())
		w.command, w.idempotent = w.once, true
	}
}

// rewrap gives a command that was refused as too late a new ID and a current origin. No earlier attempt may have an
// unknown outcome. It reports whether the command was wrapped here.
func (w *write) rewrap() bool {
	if w.once != nil {
		w.once = wrapOnce(w.once.Command, w.origin())
		w.command, w.encoded = w.once, nil
	}
	return w.once != nil
}

// origin returns the highest index that the log is known to have reached. Replies count too, because the local state
// may be far behind.
func (f *Forwarder) origin() uint64 {
	return max(f.cfg.State().Applied(), f.seenIndex.Load())
}

// raise sets highest to index, unless it is higher.
func raise(highest *atomic.Uint64, index uint64) {
	for known := highest.Load(); index > known; known = highest.Load() {
		if highest.CompareAndSwap(known, index) {
			return
		}
	}
}

// encode prepares the command for forwarding.
func (w *write) encode() error {
	w.makeIdempotent()
	if w.encoded != nil {
		return nil
	}
	data, err := command.EncodeEntry(w.command)
	w.encoded = data
	return err
}

// failure returns the error of a write without a final outcome. It wraps exactly one of ErrNothingWritten and
// ErrOutcomeUnknown. If an earlier attempt's outcome is unknown, the last error is kept only as text.
func (w *write) failure(cause error) error {
	eff := effectNone
	if w.outcomeUnknown {
		eff = effectUnknown
	}
	if effectOf(cause) == eff {
		return cause
	}
	return eff.err(cause.Error())
}

// resultOf returns the metric label for an outcome.
func resultOf(err error) string {
	switch {
	case err == nil:
		return "ok"
	case errors.Is(err, command.ErrOutcomeUnknown):
		return "unknown"
	case errors.Is(err, command.ErrNothingWritten):
		return "unavailable"
	}
	return "refused"
}

// isIdempotent reports whether a command may be applied twice. That holds for an agent's statements about its own rows,
// because anti-entropy corrects a late copy. Any other command is unsafe, even a plain key write: a late copy undoes
// another client's write.
func isIdempotent(c command.Command) bool {
	switch c := c.(type) {
	case *command.Register, *command.Deregister, *command.SetStatus, *command.Observe, *command.Once:
		return true
	case *command.Batch:
		for _, part := range c.Commands {
			if !isIdempotent(part) {
				return false
			}
		}
		return true
	}
	return false
}

// wrapOnce wraps a command so that it is applied at most once. The log must have reached origin before the command is
// first sent. The ID starts with the time, so that servers store recent outcomes next to each other; random positions
// would cost several times as much.
func wrapOnce(c command.Command, origin uint64) *command.Once {
	o := &command.Once{Origin: origin, Command: c}
	binary.BigEndian.PutUint64(o.ID[:8], uint64(time.Now().UnixNano()))
	rand.Read(o.ID[8:]) // never fails
	return o
}

package gossip

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/hashicorp/memberlist"
)

// KeyReport holds the members' replies to a key operation.
type KeyReport struct {
	Members int               // members asked, including this agent
	Replies int               // members that answered
	Keys    map[string]int    // how many members have each key, in base64
	Primary map[string]int    // how many members encrypt with each key
	Errors  map[string]string // why a member failed or did not answer, by name
}

// ErrNotEncrypted is wrapped by the errors of key operations in a pool without a key.
var ErrNotEncrypted = errors.New("gossip is not encrypted")

// ErrPlainAccepted is wrapped by the error of a key change while an agent sends or accepts plaintext.
var ErrPlainAccepted = errors.New("keys are changed only while encrypt_verify_incoming and encrypt_verify_outgoing are true")

// ListKeys asks all live members for their keys. Like the other key operations, it returns when all have answered or
// ctx ends. If a member failed, it returns an error together with the report.
func (p *Pool) ListKeys(ctx context.Context) (KeyReport, error) {
	return p.keyManager.askAll(ctx, keyList, nil)
}

// InstallKey gives all members a key of 16, 24 or 32 bytes. They decrypt with it, but do not encrypt with it yet.
func (p *Pool) InstallKey(ctx context.Context, key []byte) (KeyReport, error) {
	if err := memberlist.ValidateKey(key); err != nil {
		return KeyReport{}, fmt.Errorf("gossip: %w", err)
	}
	return p.keyManager.askAll(ctx, keyInstall, key)
}

// UseKey makes all members encrypt with an installed key. It first checks that all have the key, because a member
// without it would be cut off.
func (p *Pool) UseKey(ctx context.Context, key []byte) (KeyReport, error) {
	if report, err := p.keyManager.askAll(ctx, keyHas, key); err != nil {
		return report, err
	}
	return p.keyManager.askAll(ctx, keyUse, key)
}

// RemoveKey removes a key from all members. It first checks that none encrypts with it, because such a member would be
// cut off.
func (p *Pool) RemoveKey(ctx context.Context, key []byte) (KeyReport, error) {
	if report, err := p.keyManager.askAll(ctx, keyNotPrimary, key); err != nil {
		return report, err
	}
	return p.keyManager.askAll(ctx, keyRemove, key)
}

// keyManager runs key operations on all members, and serves the key requests of other agents.
type keyManager struct {
	*core
	keys *keyring // nil without encryption

	repliesMu sync.Mutex
	replies   map[uint64]chan keyReply // for this agent's open requests, by ID
}

func (km *keyManager) encryption() Encryption { return km.cfg.encryption(km.keys != nil) }

// askAll sends a key operation to all live members and collects their replies.
func (km *keyManager) askAll(ctx context.Context, op keyOp, key []byte) (KeyReport, error) {
	list := km.running()
	if list == nil {
		return KeyReport{}, errNotRunning
	}
	if km.keys == nil {
		return KeyReport{}, fmt.Errorf("gossip: %w", ErrNotEncrypted)
	}
	if op != keyList && km.encryption() != EncryptionRequired {
		return KeyReport{}, fmt.Errorf("gossip: %w", ErrPlainAccepted)
	}
	if len(key) > maxKey {
		return KeyReport{}, fmt.Errorf("gossip: a key has at most %d bytes", maxKey)
	}
	others := km.members.alivePeers()
	req := keyRequest{ID: rand.Uint64(), From: km.cfg.Name, Op: op, Key: key, At: km.addr}
	replies := make(chan keyReply, 2*len(others)+2)
	km.repliesMu.Lock()
	km.replies[req.ID] = replies
	km.repliesMu.Unlock()
	defer func() {
		km.repliesMu.Lock()
		delete(km.replies, req.ID)
		km.repliesMu.Unlock()
	}()

	pending := map[string]bool{}
	slots := make(chan struct{}, joinConcurrency)
	for _, m := range others {
		pending[m.Name] = true
		km.launch(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			if err := list.SendReliable(toNode(m), req.encode()); err != nil {
				km.deliver(keyReply{ID: req.ID, From: m.Name, Err: "could not be asked: " + err.Error(), unsent: true})
			}
		})
	}
	report := newKeyReport(len(others) + 1)
	km.collect(ctx, replies, pending, report)
	report.add(km.apply(req)) // last, so that no request is encrypted with a key that others do not have yet
	for name := range pending {
		report.Errors[name] = "did not answer"
	}
	if len(report.Errors) > 0 {
		name := slices.Min(slices.Collect(maps.Keys(report.Errors)))
		return *report, fmt.Errorf("gossip: %d of %d members failed: %s: %s", len(report.Errors), report.Members, name, report.Errors[name])
	}
	return *report, nil
}

// collect adds replies to the report until no member is pending or ctx ends.
func (km *keyManager) collect(ctx context.Context, replies <-chan keyReply, pending map[string]bool, report *KeyReport) {
	for len(pending) > 0 {
		select {
		case r := <-replies:
			if pending[r.From] {
				delete(pending, r.From)
				report.add(r)
			}
		case <-ctx.Done():
			return
		case <-km.ctx.Done():
			return
		}
	}
}

func newKeyReport(members int) *KeyReport {
	return &KeyReport{Members: members, Keys: map[string]int{}, Primary: map[string]int{}, Errors: map[string]string{}}
}

func (r *KeyReport) add(reply keyReply) {
	if !reply.unsent {
		r.Replies++
	}
	if reply.Err != "" {
		r.Errors[reply.From] = reply.Err
	}
	for i, k := range reply.Keys {
		if k == nil {
			continue // a key that this agent does not have
		}
		text := base64.StdEncoding.EncodeToString(k)
		r.Keys[text]++
		if i == 0 {
			r.Primary[text]++
		}
	}
}

// apply executes a request on this agent's own keys.
func (km *keyManager) apply(req keyRequest) keyReply {
	reply := keyReply{ID: req.ID, From: km.cfg.Name}
	if km.keys == nil {
		reply.Err = ErrNotEncrypted.Error()
		return reply
	}
	if req.Op != keyList && km.encryption() != EncryptionRequired {
		reply.Err = ErrPlainAccepted.Error()
	} else if err := km.keys.change(req.Op, req.Key); err != nil {
		reply.Err = err.Error()
	} else if req.Op == keyInstall || req.Op == keyUse || req.Op == keyRemove {
		km.log.log(slog.LevelInfo, "gossip keys changed", "operation", req.Op.String(), "asked_by", req.From)
	}
	reply.Keys = km.keys.keys()
	return reply
}

// String returns the name of the operation.
func (op keyOp) String() string {
	return [...]string{"list", "install", "use", "remove", "has", "spare"}[op]
}

// serve executes a key request and replies to its sender. Keys are never sent in plaintext. They are not changed while
// plaintext is accepted, because anybody could have sent the request.
func (km *keyManager) serve(req keyRequest) {
	list := km.running()
	if list == nil {
		return
	}
	from, _, known := km.members.find(req.From)
	if !known || from.Status != Alive { // the sender, or its new address, is not known here yet
		from = Member{Name: req.From, Addr: req.At.Addr(), Port: req.At.Port()}
	}
	reply := km.apply(req)
	if km.cfg.SendPlain {
		reply.hideKeys()
	}
	if err := list.SendReliable(toNode(from), reply.encode()); err != nil {
		km.log.throttled("reply", slog.LevelWarn, "cannot reply to a key request", "member", req.From, "error", err)
	}
}

// deliver passes a reply to the request that waits for it, if there still is one.
func (km *keyManager) deliver(r keyReply) {
	if km.keys != nil {
		r.restoreKeys(km.keys.keys())
	}
	km.repliesMu.Lock()
	defer km.repliesMu.Unlock()
	if call := km.replies[r.ID]; call != nil {
		select {
		case call <- r:
		default: // a member replied twice
		}
	}
}

// fingerprintSize differs from the key sizes (16, 24 and 32 bytes), so that the two can be told apart.
const fingerprintSize = 20

// fingerprint replaces a key in a reply that is sent in plaintext.
func fingerprint(key []byte) []byte {
	h := hmac.New(sha256.New, key)
	h.Write([]byte("muster gossip key"))
	return h.Sum(nil)[:fingerprintSize]
}

// hideKeys replaces the keys of a reply with their fingerprints.
func (m *keyReply) hideKeys() {
	for i, key := range m.Keys {
		m.Keys[i] = fingerprint(key)
	}
}

// restoreKeys replaces fingerprints with the matching keys of own. An unknown one becomes nil and sets the reply's
// error.
func (m *keyReply) restoreKeys(own [][]byte) {
	for i, shown := range m.Keys {
		if len(shown) != fingerprintSize {
			continue
		}
		m.Keys[i] = nil
		for _, key := range own {
			if bytes.Equal(fingerprint(key), shown) {
				m.Keys[i] = key
			}
		}
		if m.Keys[i] == nil && m.Err == "" {
			m.Err = string(OtherKey)
		}
	}
}

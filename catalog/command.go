package catalog

import (
	"encoding/json"
	"fmt"
)

// Command is one change to the replicated state, and the only way to change it. [Encode] turns it into a raft log
// entry.
type Command interface {
	kind() kind
}

// Result is what a command returns besides its error.
type Result struct {
	// OK is false if a compare-and-set did not match. Other commands set it to true.
	OK bool
	// Batch holds the outcome of each command of a Batch, in order.
	Batch []Outcome
	// Data is the encoded output of a Txn or a FireEvent; see [Result.Txn] and [Result.EventID].
	Data json.RawMessage
}

// Outcome is the result of one command within a Batch.
type Outcome struct {
	OK  bool
	Err error
}

// Register creates or replaces a node, with at most one instance and any number of checks. Unchanged rows keep their
// indexes.
type Register struct {
	Node Node
	// SkipNodeUpdate leaves an existing node unchanged. Only Node.Name is read then.
	SkipNodeUpdate bool      `json:",omitempty"`
	Instance       *Instance `json:",omitempty"` // the state sets its Node field
	Checks         []*Check  `json:",omitempty"` // the state sets their Node fields
	// Own is set by the node's own agent. The status of a check with remote observers then counts as one observation.
	// Without Own, the status holds until the first observation arrives.
	Own bool `json:",omitempty"`
}

// Deregister removes an instance with its checks (ServiceID), a check (CheckID), or the node with everything on it
// (neither). Removing something that does not exist succeeds.
type Deregister struct {
	Node      string
	ServiceID string `json:",omitempty"`
	CheckID   string `json:",omitempty"`
}

// SetStatus records a probe's result. It fails with NotFound if the check is not registered.
type SetStatus struct {
	Node    string
	CheckID string
	Status  Status
	Output  string `json:",omitempty"`
}

// SetKey writes a key. The Result is not OK if one of these conditions fails:
//   - CAS: the key's ModifyIndex equals Index. Index 0 means that the key does not exist.
//   - Acquire: no other session holds the key, and it has no lock delay. The write then locks it.
//   - Release: the session holds the key. The write then unlocks it.
//
// Locks are advisory: any other write succeeds and leaves the lock in place. Acquiring for an unknown session fails
// with NotFound.
type SetKey struct {
	Key   []byte // bytes, because JSON strings cannot carry every key
	Value []byte
	Flags uint64 `json:",omitempty"`
	CAS   bool   `json:",omitempty"`
	Index uint64 `json:",omitempty"`

	Acquire string `json:",omitempty"` // at most one of CAS, Acquire and Release
	Release string `json:",omitempty"`
}

// DeleteKey deletes a key, or with Tree every key with that prefix. With CAS, the key's ModifyIndex must equal Index,
// and 0 never matches. Deleting a missing key succeeds, also with CAS, so a client can safely retry.
type DeleteKey struct {
	Key   []byte
	Tree  bool   `json:",omitempty"`
	CAS   bool   `json:",omitempty"`
	Index uint64 `json:",omitempty"`
}

// Batch applies commands in order at one index. It saves log entries and is not a transaction: each command may fail
// alone. A Batch holds no Batch and no Once. A Once may hold a Batch.
type Batch struct {
	Commands []Command
}

// kind identifies a command's type in the log. The values must never change.
type kind byte

const (
	kindRegister   kind = 1
	kindDeregister kind = 2
	kindSetStatus  kind = 3
	kindSetKey     kind = 4
	kindDeleteKey  kind = 5
	kindBatch      kind = 6

	kindOnce         kind = 7
	kindSetAutopilot kind = 8
	kindSetLineage   kind = 9
	kindObserve      kind = 10
	kindSetLevel     kind = 11

	kindCreateSession  kind = 20
	kindDestroySession kind = 21
	kindEndDelays      kind = 22
	kindTxn            kind = 23

	kindAdvanceTransitions kind = 30
	kindLiftBrake          kind = 31

	kindUpdateCoordinates   kind = 50
	kindFireEvent           kind = 40
	kindSetPreparedQuery    kind = 41
	kindDeletePreparedQuery kind = 42
	kindSetDatacenters      kind = 60
	kindSetFailover         kind = 61
	kindChangeACL           kind = 62

	kindSetZone       kind = 70
	kindRaiseSerial   kind = 71
	kindSetTSIGKey    kind = 75
	kindDeleteTSIGKey kind = 76
	kindChangeRecords kind = 77
	kindDropRecords   kind = 78
	kindSetZoneKeys   kind = 80
)

func (*Register) kind() kind   { return kindRegister }
func (*Deregister) kind() kind { return kindDeregister }
func (*SetStatus) kind() kind  { return kindSetStatus }
func (*SetKey) kind() kind     { return kindSetKey }
func (*DeleteKey) kind() kind  { return kindDeleteKey }
func (*Batch) kind() kind      { return kindBatch }

func (*Once) kind() kind         { return kindOnce }
func (*SetAutopilot) kind() kind { return kindSetAutopilot }
func (*SetLineage) kind() kind   { return kindSetLineage }
func (*Observe) kind() kind      { return kindObserve }
func (*SetLevel) kind() kind     { return kindSetLevel }

func newCommand(k kind) Command {
	switch k {
	case kindRegister:
		return &Register{}
	case kindDeregister:
		return &Deregister{}
	case kindSetStatus:
		return &SetStatus{}
	case kindSetKey:
		return &SetKey{}
	case kindDeleteKey:
		return &DeleteKey{}
	case kindBatch:
		return &Batch{}
	case kindOnce:
		return &Once{}
	case kindSetAutopilot:
		return &SetAutopilot{}
	case kindSetLineage:
		return &SetLineage{}
	case kindObserve:
		return &Observe{}
	case kindSetLevel:
		return &SetLevel{}
	case kindCreateSession:
		return &CreateSession{}
	case kindDestroySession:
		return &DestroySession{}
	case kindEndDelays:
		return &EndDelays{}
	case kindTxn:
		return &Txn{}
	case kindUpdateCoordinates:
		return &UpdateCoordinates{}
	case kindAdvanceTransitions:
		return &AdvanceTransitions{}
	case kindLiftBrake:
		return &LiftBrake{}
	case kindFireEvent:
		return &FireEvent{}
	case kindSetPreparedQuery:
		return &SetPreparedQuery{}
	case kindDeletePreparedQuery:
		return &DeletePreparedQuery{}
	case kindSetDatacenters:
		return &SetDatacenters{}
	case kindSetFailover:
		return &SetFailover{}
	case kindChangeACL:
		return &ChangeACL{}
	case kindSetZoneKeys:
		return &SetZoneKeys{}
	case kindSetZone:
		return &SetZone{}
	case kindRaiseSerial:
		return &RaiseSerial{}
	case kindSetTSIGKey:
		return &SetTSIGKey{}
	case kindDeleteTSIGKey:
		return &DeleteTSIGKey{}
	case kindChangeRecords:
		return &ChangeRecords{}
	case kindDropRecords:
		return &DropRecords{}
	}
	return nil
}

// formatVersion is the first byte of every encoded command. A server that meets a newer one must stop.
const formatVersion = 1

// Encode returns a command's raft log entry: version, kind, JSON.
func Encode(c Command) ([]byte, error) {
	if data, ok := encodeFast(c); ok {
		return data, nil
	}
	body, err := json.Marshal(c)
	if err != nil {
		return nil, fmt.Errorf("encode command: %w", err)
	}
	return append([]byte{formatVersion, byte(c.kind())}, body...), nil
}

// Decode is the inverse of Encode.
func Decode(data []byte) (Command, error) {
	if len(data) < 2 {
		return nil, fmt.Errorf("decode command: %d bytes are too few", len(data))
	}
	if data[0] != formatVersion {
		return nil, fmt.Errorf("decode command: version %d, this build knows %d", data[0], formatVersion)
	}
	return decodeBody(kind(data[1]), data[2:])
}

func decodeBody(k kind, body []byte) (Command, error) {
	if c, ok := decodeFast(k, body); ok {
		return c, nil
	}
	c := newCommand(k)
	if c == nil {
		return nil, fmt.Errorf("decode command: unknown kind %d", k)
	}
	if err := json.Unmarshal(body, c); err != nil {
		return nil, fmt.Errorf("decode command of kind %d: %w", k, err)
	}
	return c, nil
}

// batchItem is a command within an encoded Batch.
type batchItem struct {
	Kind kind
	Body json.RawMessage
}

// MarshalJSON stores each command with its kind.
func (b *Batch) MarshalJSON() ([]byte, error) {
	items := make([]batchItem, len(b.Commands))
	for i, c := range b.Commands {
		body, err := json.Marshal(c)
		if err != nil {
			return nil, err
		}
		items[i] = batchItem{Kind: c.kind(), Body: body}
	}
	return json.Marshal(items)
}

// UnmarshalJSON is the inverse of MarshalJSON.
func (b *Batch) UnmarshalJSON(data []byte) error {
	var items []batchItem
	if err := json.Unmarshal(data, &items); err != nil {
		return err
	}
	b.Commands = make([]Command, len(items))
	for i, item := range items {
		if item.Kind == kindBatch || item.Kind == kindOnce {
			return fmt.Errorf("command %d of a batch is a batch or a once", i)
		}
		c, err := decodeBody(item.Kind, item.Body)
		if err != nil {
			return err
		}
		b.Commands[i] = c
	}
	return nil
}

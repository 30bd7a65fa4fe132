package command

import (
	"encoding/hex"
	"encoding/json"
	"fmt"

	"muster/catalog"
)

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
	kindSetHold            kind = 35
	kindLiftHold           kind = 36

	kindUpdateCoordinates   kind = 50
	kindFireEvent           kind = 40
	kindSetPreparedQuery    kind = 41
	kindDeletePreparedQuery kind = 42
	kindSetDatacenters      kind = 60
	kindSetFailover         kind = 61
	kindChangeACL           kind = 62
	kindChangeLogins        kind = 67
	kindCopyACL             kind = 68

	kindSetZone       kind = 70
	kindRaiseSerial   kind = 71
	kindSetTSIGKey    kind = 75
	kindDeleteTSIGKey kind = 76
	kindChangeRecords kind = 77
	kindDropRecords   kind = 78
	kindSetZoneKeys   kind = 80

	kindChangeEnrolment kind = 90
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
	case kindSetHold:
		return &SetHold{}
	case kindLiftHold:
		return &LiftHold{}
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
	case kindChangeLogins:
		return &ChangeLogins{}
	case kindCopyACL:
		return &CopyACL{}
	case kindChangeEnrolment:
		return &ChangeEnrolment{}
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

// onceBody is the encoded form of a Once.
type onceBody struct {
	ID     string // hex
	Origin uint64 `json:",omitempty"`
	Kind   kind
	Body   json.RawMessage
}

// MarshalJSON stores the command with its kind.
func (c *Once) MarshalJSON() ([]byte, error) {
	if c.Command == nil {
		return nil, fmt.Errorf("a once holds no command")
	}
	body, err := json.Marshal(c.Command)
	if err != nil {
		return nil, err
	}
	return json.Marshal(onceBody{ID: hex.EncodeToString(c.ID[:]), Origin: c.Origin, Kind: c.Command.kind(), Body: body})
}

// UnmarshalJSON is the inverse of MarshalJSON.
func (c *Once) UnmarshalJSON(data []byte) error {
	var in onceBody
	if err := json.Unmarshal(data, &in); err != nil {
		return err
	}
	if in.Kind == kindOnce {
		return fmt.Errorf("a once holds a once")
	}
	id, err := catalog.ParseID(in.ID)
	if err != nil {
		return err
	}
	inner, err := decodeBody(in.Kind, in.Body)
	if err != nil {
		return err
	}
	c.ID, c.Origin, c.Command = id, in.Origin, inner
	return nil
}

func (*ChangeACL) kind() kind { return kindChangeACL }

func (*UpdateCoordinates) kind() kind { return kindUpdateCoordinates }

func (*SetDatacenters) kind() kind { return kindSetDatacenters }

func (*SetFailover) kind() kind { return kindSetFailover }

func (*SetTSIGKey) kind() kind { return kindSetTSIGKey }

func (*DeleteTSIGKey) kind() kind { return kindDeleteTSIGKey }

func (*ChangeRecords) kind() kind { return kindChangeRecords }

func (*DropRecords) kind() kind { return kindDropRecords }

func (*FireEvent) kind() kind { return kindFireEvent }

func (*AdvanceTransitions) kind() kind { return kindAdvanceTransitions }

func (*LiftBrake) kind() kind { return kindLiftBrake }

func (*SetPreparedQuery) kind() kind { return kindSetPreparedQuery }

func (*DeletePreparedQuery) kind() kind { return kindDeletePreparedQuery }

func (*CreateSession) kind() kind { return kindCreateSession }

func (*DestroySession) kind() kind { return kindDestroySession }

func (*EndDelays) kind() kind { return kindEndDelays }

func (*Txn) kind() kind { return kindTxn }

func (*SetZone) kind() kind { return kindSetZone }

func (*RaiseSerial) kind() kind { return kindRaiseSerial }

func (*SetZoneKeys) kind() kind { return kindSetZoneKeys }

func (*ChangeEnrolment) kind() kind { return kindChangeEnrolment }

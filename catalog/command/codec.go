package command

import (
	"encoding/hex"
	"encoding/json"
	"fmt"

	"muster/catalog"
)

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
	return append([]byte{formatVersion, byte(c.Spec().kind)}, body...), nil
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
		items[i] = batchItem{Kind: c.Spec().kind, Body: body}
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
	return json.Marshal(onceBody{ID: hex.EncodeToString(c.ID[:]), Origin: c.Origin, Kind: c.Command.Spec().kind, Body: body})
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

package command

import (
	"encoding/hex"
	"encoding/json"

	"muster/catalog"
	"muster/catalog/internal/rowjson"
)

// decodeFast decodes the most frequent commands without reflection. If it returns false, the caller uses encoding/json.
func decodeFast(k kind, body []byte) (Command, bool) {
	var r rowjson.Reader
	r.Begin(body)
	c := readCommand(&r, k)
	return c, c != nil && r.OK()
}

// readCommand reads a command's fields. It returns nil for a kind that has no fast decoder.
func readCommand(r *rowjson.Reader, k kind) Command {
	switch k {
	case kindRegister:
		c := new(Register)
		readRegister(r, c)
		return c
	case kindSetStatus:
		c := new(SetStatus)
		readSetStatus(r, c)
		return c
	case kindSetKey:
		c := new(SetKey)
		readSetKey(r, c)
		return c
	case kindOnce:
		c := new(Once)
		readOnce(r, c)
		return c
	}
	return nil
}

func readRegister(r *rowjson.Reader, c *Register) {
	for name := r.Next(); name != nil; name = r.Next() {
		switch string(name) {
		case "Node":
			r.Object()
			rowjson.ReadNode(r, &c.Node)
		case "SkipNodeUpdate":
			c.SkipNodeUpdate = r.Bool()
		case "Instance":
			c.Instance = new(catalog.Instance)
			r.Object()
			rowjson.ReadInstance(r, c.Instance)
		case "Checks":
			r.List(func() {
				check := new(catalog.Check)
				r.Object()
				rowjson.ReadCheck(r, check)
				c.Checks = append(c.Checks, check)
			})
		case "Own":
			c.Own = r.Bool()
		case "Proven":
			c.Proven = r.Texts()
		default:
			r.Fail()
		}
	}
}

func readSetStatus(r *rowjson.Reader, c *SetStatus) {
	for name := r.Next(); name != nil; name = r.Next() {
		switch string(name) {
		case "Node":
			c.Node = r.Text()
		case "CheckID":
			c.CheckID = r.Text()
		case "Status":
			c.Status = catalog.Status(r.Text())
		case "Condition":
			c.Condition = catalog.Condition(r.Text())
		case "LateCause":
			c.LateCause = catalog.LateCause(r.Text())
		case "Output":
			c.Output = r.Text()
		default:
			r.Fail()
		}
	}
}

func readSetKey(r *rowjson.Reader, c *SetKey) {
	for name := r.Next(); name != nil; name = r.Next() {
		switch string(name) {
		case "Key":
			c.Key = r.Bytes()
		case "Value":
			c.Value = r.Bytes()
		case "Flags":
			c.Flags = r.Uint()
		case "CAS":
			c.CAS = r.Bool()
		case "Index":
			c.Index = r.Uint()
		case "Acquire":
			c.Acquire = r.Text()
		case "Release":
			c.Release = r.Text()
		default:
			r.Fail()
		}
	}
}

// readOnce expects the field order that Encode writes: the kind comes before the body.
func readOnce(r *rowjson.Reader, c *Once) {
	k := kind(0)
	for name := r.Next(); name != nil; name = r.Next() {
		var err error
		switch string(name) {
		case "ID":
			c.ID, err = catalog.ParseID(r.Text())
		case "Origin":
			c.Origin = r.Uint()
		case "Kind":
			k = kind(min(r.Uint(), 255))
		case "Body":
			c.Command, err = readOnceBody(r, k)
		default:
			r.Fail()
		}
		if err != nil || k == kindOnce {
			r.Fail()
		}
	}
	if c.Command == nil {
		r.Fail()
	}
}

// readOnceBody reads the command inside a Once.
func readOnceBody(r *rowjson.Reader, k kind) (Command, error) {
	if k == kindSetKey {
		r.Object()
		return readCommand(r, k), nil
	}
	var body json.RawMessage
	r.Value(&body)
	return decodeBody(k, body)
}

// encodeFast encodes KV writes to the same bytes as encoding/json. If it returns false, the caller uses encoding/json.
func encodeFast(c Command) ([]byte, bool) {
	once, isOnce := c.(*Once)
	set, isSet := c.(*SetKey)
	if isOnce {
		set, isSet = once.Command.(*SetKey)
	}
	if !isSet {
		return nil, false
	}
	w := rowjson.Writer{Data: make([]byte, 2, 160+(len(set.Key)+len(set.Value))*4/3)}
	w.Data[0], w.Data[1] = formatVersion, byte(c.Spec().kind)
	w.Begin()
	if isOnce {
		writeOnce(&w, once, set)
	} else {
		writeSetKey(&w, set)
	}
	err := w.End()
	return w.Data, err == nil
}

func writeOnce(w *rowjson.Writer, c *Once, set *SetKey) {
	w.Text("ID", hex.EncodeToString(c.ID[:]))
	w.OptionalUint("Origin", c.Origin)
	w.Uint("Kind", uint64(set.Spec().kind))
	w.Object("Body")
	writeSetKey(w, set)
	w.Close()
}

func writeSetKey(w *rowjson.Writer, c *SetKey) {
	w.Bytes("Key", c.Key)
	w.Bytes("Value", c.Value)
	w.OptionalUint("Flags", c.Flags)
	w.OptionalBool("CAS", c.CAS)
	w.OptionalUint("Index", c.Index)
	w.OptionalText("Acquire", c.Acquire)
	w.OptionalText("Release", c.Release)
}

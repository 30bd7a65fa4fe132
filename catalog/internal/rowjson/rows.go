package rowjson

import "muster/catalog"

// ReadNode reads the fields of a node. An unknown field fails the reader.
func ReadNode(r *Reader, n *catalog.Node) {
	for name := r.Next(); name != nil; name = r.Next() {
		switch string(name) {
		case "ID":
			n.ID = r.Text()
		case "Name":
			n.Name = r.Text()
		case "Address":
			n.Address = r.Text()
		case "Datacenter":
			n.Datacenter = r.Text()
		case "TaggedAddresses":
			r.Map(&n.TaggedAddresses)
		case "Meta":
			r.Map(&n.Meta)
		case "Locality":
			r.Value(&n.Locality)
		case "CreateIndex":
			n.CreateIndex = r.Uint()
		case "ModifyIndex":
			n.ModifyIndex = r.Uint()
		default:
			r.Fail()
		}
	}
}

// ReadInstance reads the fields of an instance. An unknown field fails the reader.
func ReadInstance(r *Reader, i *catalog.Instance) {
	for name := r.Next(); name != nil; name = r.Next() {
		switch string(name) {
		case "Node":
			i.Node = r.Text()
		case "ID":
			i.ID = r.Text()
		case "Name":
			i.Name = r.Text()
		case "Tags":
			i.Tags = r.Texts()
		case "TagRules":
			r.Value(&i.TagRules)
		case "Address":
			i.Address = r.Text()
		case "Port":
			i.Port = r.Int()
		case "Ports":
			r.Value(&i.Ports)
		case "TaggedAddresses":
			r.Value(&i.TaggedAddresses)
		case "Meta":
			r.Map(&i.Meta)
		case "Weights":
			if r.Is(defaultWeights) {
				i.Weights = catalog.DefaultWeights
			} else {
				r.Value(&i.Weights)
			}
		case "EnableTagOverride":
			i.EnableTagOverride = r.Bool()
		case "DNS":
			r.Value(&i.DNS)
		case "Locality":
			r.Value(&i.Locality)
		case "Guard":
			r.Value(&i.Guard)
		case "Mesh":
			r.Value(&i.Mesh)
		case "CreateIndex":
			i.CreateIndex = r.Uint()
		case "ModifyIndex":
			i.ModifyIndex = r.Uint()
		default:
			r.Fail()
		}
	}
}

// ReadCheck reads the fields of a check. An unknown field fails the reader.
func ReadCheck(r *Reader, c *catalog.Check) {
	for name := r.Next(); name != nil; name = r.Next() {
		switch string(name) {
		case "Node":
			c.Node = r.Text()
		case "ID":
			c.ID = r.Text()
		case "Name":
			c.Name = r.Text()
		case "Status":
			c.Status = catalog.Status(r.Text())
		case "Condition":
			c.Condition = catalog.Condition(r.Text())
		case "LateCause":
			c.LateCause = catalog.LateCause(r.Text())
		case "Notes":
			c.Notes = r.Text()
		case "Output":
			c.Output = r.Text()
		case "ServiceID":
			c.ServiceID = r.Text()
		case "ServiceName":
			c.ServiceName = r.Text()
		case "ServiceTags":
			c.ServiceTags = r.Texts()
		case "Type":
			c.Type = r.Text()
		case "Interval":
			c.Interval = r.Text()
		case "Timeout":
			c.Timeout = r.Text()
		case "Definition":
			r.Value(&c.Definition)
		case "DefinedIndex":
			c.DefinedIndex = r.Uint()
		case "CreateIndex":
			c.CreateIndex = r.Uint()
		case "ModifyIndex":
			c.ModifyIndex = r.Uint()
		default:
			r.Fail()
		}
	}
}

// WriteNode writes a node's fields as encoding/json would.
func WriteNode(w *Writer, n *catalog.Node) {
	w.OptionalText("ID", n.ID)
	w.Text("Name", n.Name)
	w.Text("Address", n.Address)
	w.Text("Datacenter", n.Datacenter)
	if len(n.TaggedAddresses) > 0 {
		w.Value("TaggedAddresses", n.TaggedAddresses)
	}
	if len(n.Meta) > 0 {
		w.Value("Meta", n.Meta)
	}
	if n.Locality != nil {
		w.Value("Locality", n.Locality)
	}
	w.Uint("CreateIndex", n.CreateIndex)
	w.Uint("ModifyIndex", n.ModifyIndex)
}

// WriteInstance writes an instance's fields as encoding/json would.
func WriteInstance(w *Writer, i *catalog.Instance) {
	w.Text("Node", i.Node)
	w.Text("ID", i.ID)
	w.Text("Name", i.Name)
	w.OptionalTexts("Tags", i.Tags)
	if len(i.TagRules) > 0 {
		w.Value("TagRules", i.TagRules)
	}
	w.OptionalText("Address", i.Address)
	w.OptionalInt("Port", i.Port)
	if len(i.Ports) > 0 {
		w.Value("Ports", i.Ports)
	}
	if len(i.TaggedAddresses) > 0 {
		w.Value("TaggedAddresses", i.TaggedAddresses)
	}
	if len(i.Meta) > 0 {
		w.Value("Meta", i.Meta)
	}
	if i.Weights == catalog.DefaultWeights {
		w.Raw("Weights", defaultWeights)
	} else {
		w.Value("Weights", i.Weights)
	}
	w.OptionalBool("EnableTagOverride", i.EnableTagOverride)
	if i.DNS != nil {
		w.Value("DNS", i.DNS)
	}
	if i.Locality != nil {
		w.Value("Locality", i.Locality)
	}
	if i.Guard != nil {
		w.Value("Guard", i.Guard)
	}
	if i.Mesh != nil {
		w.Value("Mesh", i.Mesh)
	}
	w.Uint("CreateIndex", i.CreateIndex)
	w.Uint("ModifyIndex", i.ModifyIndex)
}

// defaultWeights is catalog.DefaultWeights in JSON.
const defaultWeights = `{"Passing":1,"Warning":1}`

// WriteCheck writes a check's fields as encoding/json would.
func WriteCheck(w *Writer, c *catalog.Check) {
	w.Text("Node", c.Node)
	w.Text("ID", c.ID)
	w.Text("Name", c.Name)
	w.Text("Status", string(c.Status))
	w.OptionalText("Condition", string(c.Condition))
	w.OptionalText("LateCause", string(c.LateCause))
	w.OptionalText("Notes", c.Notes)
	w.OptionalText("Output", c.Output)
	w.OptionalText("ServiceID", c.ServiceID)
	w.OptionalText("ServiceName", c.ServiceName)
	w.OptionalTexts("ServiceTags", c.ServiceTags)
	w.OptionalText("Type", c.Type)
	w.OptionalText("Interval", c.Interval)
	w.OptionalText("Timeout", c.Timeout)
	if c.Definition != nil {
		w.Value("Definition", c.Definition)
	}
	if c.DefinedIndex != 0 {
		w.Uint("DefinedIndex", c.DefinedIndex)
	}
	w.Uint("CreateIndex", c.CreateIndex)
	w.Uint("ModifyIndex", c.ModifyIndex)
}

// Pair is the JSON form of a catalog.Pair. Its key is bytes, because JSON strings cannot carry every key.
type Pair struct {
	catalog.Pair
	Key []byte
}

// Decode is the inverse of EncodePair.
func (r *Pair) Decode() *catalog.Pair {
	p := r.Pair
	p.Key = string(r.Key)
	return &p
}

// EncodePair returns the JSON form of p.
func EncodePair(p *catalog.Pair) *Pair { return &Pair{Pair: *p, Key: []byte(p.Key)} }

package catalog

import (
	"encoding/json"

	"muster/catalog/internal/rowjson"
)

// decodeRow decodes into an empty row with a fast decoder. It falls back to encoding/json for an unknown field or
// unusual value.
func decodeRow[T any](r *rowjson.Reader, body []byte, row *T, read func(*rowjson.Reader, *T)) error {
	r.Begin(body)
	read(r, row)
	if r.Plain() {
		return nil
	}
	*row = *new(T)
	return json.Unmarshal(body, row)
}

func readNode(r *rowjson.Reader, n *Node) {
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
			r.Odd()
		}
	}
}

func readInstance(r *rowjson.Reader, i *Instance) {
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
				i.Weights = DefaultWeights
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
			r.Odd()
		}
	}
}

func readCheck(r *rowjson.Reader, c *Check) {
	for name := r.Next(); name != nil; name = r.Next() {
		switch string(name) {
		case "Node":
			c.Node = r.Text()
		case "ID":
			c.ID = r.Text()
		case "Name":
			c.Name = r.Text()
		case "Status":
			c.Status = Status(r.Text())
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
			r.Odd()
		}
	}
}

func readVersion(r *rowjson.Reader, v *version) {
	for name := r.Next(); name != nil; name = r.Next() {
		switch string(name) {
		case "Resource":
			v.Resource = r.Text()
		case "Index":
			v.Index = r.Uint()
		default:
			r.Odd()
		}
	}
}

package catalog

import "muster/catalog/internal/rowjson"

// The functions here read and write the same JSON as encoding/json. A test compares both for every field.

func writeNode(w *rowjson.Writer, n *Node) {
	w.SomeText("ID", n.ID)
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

func writeInstance(w *rowjson.Writer, i *Instance) {
	w.Text("Node", i.Node)
	w.Text("ID", i.ID)
	w.Text("Name", i.Name)
	w.SomeTexts("Tags", i.Tags)
	w.SomeText("Address", i.Address)
	w.SomeInt("Port", i.Port)
	if len(i.Ports) > 0 {
		w.Value("Ports", i.Ports)
	}
	if len(i.TaggedAddresses) > 0 {
		w.Value("TaggedAddresses", i.TaggedAddresses)
	}
	if len(i.Meta) > 0 {
		w.Value("Meta", i.Meta)
	}
	if i.Weights == DefaultWeights {
		w.Written("Weights", defaultWeights)
	} else {
		w.Value("Weights", i.Weights)
	}
	w.SomeBool("EnableTagOverride", i.EnableTagOverride)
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

func writeCheck(w *rowjson.Writer, c *Check) {
	w.Text("Node", c.Node)
	w.Text("ID", c.ID)
	w.Text("Name", c.Name)
	w.Text("Status", string(c.Status))
	w.SomeText("Notes", c.Notes)
	w.SomeText("Output", c.Output)
	w.SomeText("ServiceID", c.ServiceID)
	w.SomeText("ServiceName", c.ServiceName)
	w.SomeTexts("ServiceTags", c.ServiceTags)
	w.SomeText("Type", c.Type)
	w.SomeText("Interval", c.Interval)
	w.SomeText("Timeout", c.Timeout)
	if c.Definition != nil {
		w.Value("Definition", c.Definition)
	}
	if c.DefinedIndex != 0 {
		w.Uint("DefinedIndex", c.DefinedIndex)
	}
	w.Uint("CreateIndex", c.CreateIndex)
	w.Uint("ModifyIndex", c.ModifyIndex)
}

func writeVersion(w *rowjson.Writer, v *version) {
	w.Text("Resource", v.Resource)
	w.Uint("Index", v.Index)
}

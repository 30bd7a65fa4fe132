package catalog

import (
	"reflect"
	"slices"
	"strings"
)

// Check is the last reported health of a node or of one instance.
type Check struct {
	Node        string // name of its node
	ID          string // unique on its node
	Name        string // free text
	Status      Status
	Notes       string   `json:",omitempty"` // free text
	Output      string   `json:",omitempty"` // output of the last probe, at most MaxCheckOutput bytes
	ServiceID   string   `json:",omitempty"` // empty for a check of the node itself
	ServiceName string   `json:",omitempty"` // copied from the instance
	ServiceTags []string `json:",omitempty"` // copied from the instance
	Type        string   `json:",omitempty"` // kind of probe, one of [Kinds] or ""
	Interval    string   `json:",omitempty"` // a Go duration, for display
	Timeout     string   `json:",omitempty"` // a Go duration, for display
	// Definition tells remote observers how to probe; see [CheckDefinition.Probe]. It is nil for a check that only its
	// owner probes. It must not be modified.
	Definition   *CheckDefinition `json:",omitempty"`
	DefinedIndex uint64           `json:",omitempty"` // raft index of the last change to Definition, or 0
	CreateIndex  uint64
	ModifyIndex  uint64
}

// MaxCheckOutput is how many bytes of a probe's output are kept.
const MaxCheckOutput = 4096

// IsMaintenance reports whether maintenance mode created the check.
func (c *Check) IsMaintenance() bool {
	return c.ID == NodeMaintenance || strings.HasPrefix(c.ID, ServiceMaintenancePrefix)
}

// SameAs reports whether two checks are equal apart from their indexes.
func (c *Check) SameAs(o *Check) bool {
	return c.Output == o.Output && c.SameButOutput(o)
}

// SameButOutput reports whether two checks are equal apart from their indexes and output.
func (c *Check) SameButOutput(o *Check) bool {
	return c.Node == o.Node && c.ID == o.ID && c.Name == o.Name && c.Status == o.Status && c.Notes == o.Notes &&
		c.ServiceID == o.ServiceID && c.ServiceName == o.ServiceName && slices.Equal(c.ServiceTags, o.ServiceTags) &&
		c.Type == o.Type && c.Interval == o.Interval && c.Timeout == o.Timeout && c.SameProbe(o)
}

// SameProbe reports whether remote observers probe two checks in the same way.
func (c *Check) SameProbe(o *Check) bool {
	return c.Definition == o.Definition || reflect.DeepEqual(c.Definition, o.Definition)
}

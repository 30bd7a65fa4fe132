package local

import (
	"time"

	"muster/catalog"
)

// instanceRow converts a definition to a catalog row. guard applies if the definition has none.
func instanceRow(node string, d *catalog.ServiceDefinition, guard *catalog.Guard) *catalog.Instance {
	i := d.Instance()
	i.Node = node
	if i.Guard == nil {
		i.Guard = guard
	}
	return i
}

// checkRow converts a definition to a catalog row without a result. i is its instance, or nil for a node check.
func checkRow(node string, d *catalog.CheckDefinition, i *catalog.Instance) catalog.Check {
	row := catalog.Check{
		Node:      node,
		ID:        d.ID,
		Name:      d.Name,
		Notes:     d.Notes,
		ServiceID: d.ServiceID,
		Type:      d.Type(),
		Interval:  formatDuration(d.Interval),
		Timeout:   formatDuration(d.Timeout),
	}
	if d.Observers > 1 {
		row.Definition = d.Probe()
	}
	if row.IsMaintenance() {
		row.Type = string(catalog.Maintenance)
	}
	if i != nil {
		row.ServiceName, row.ServiceTags = i.Name, i.Tags
	}
	return row
}

func formatDuration(d time.Duration) string {
	if d == 0 {
		return ""
	}
	return d.String()
}

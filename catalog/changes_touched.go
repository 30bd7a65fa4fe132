package catalog

// RowRef names a check if CheckID is set, else an instance if ServiceID is set, else the node.
type RowRef struct{ Node, ServiceID, CheckID string }

// Touched appends the rows that the change may have written or deleted. An instance also stands for its checks, which
// repeat its name and tags. A removed node stands for everything on it. Checks whose aggregated status changed are
// included, although no command names them.
func (c *Change) Touched(into []RowRef) ([]RowRef, error) {
	command, err := c.decoded()
	if err != nil {
		return into, err
	}
	return append(appendTouched(into, command), c.aggregated...), nil
}

func (c *Change) decoded() (Command, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.command != nil {
		return c.command, nil
	}
	return Decode(c.encoded)
}

func appendTouched(into []RowRef, command Command) []RowRef {
	switch c := command.(type) {
	case *Batch:
		for _, part := range c.Commands {
			into = appendTouched(into, part)
		}
	case *Register:
		into = append(into, RowRef{Node: c.Node.Name})
		if c.Instance != nil {
			into = append(into, RowRef{Node: c.Node.Name, ServiceID: c.Instance.ID})
		}
		for _, k := range c.Checks {
			into = append(into, RowRef{Node: c.Node.Name, CheckID: k.ID})
		}
	case *Deregister:
		gone := RowRef{Node: c.Node, ServiceID: c.ServiceID}
		if c.ServiceID == "" {
			gone.CheckID = c.CheckID
		}
		into = append(into, gone)
	case *Observe:
		into = append(into, RowRef{Node: c.Node, CheckID: c.CheckID})
	case *SetStatus:
		into = append(into, RowRef{Node: c.Node, CheckID: c.CheckID})
	}
	return into
}

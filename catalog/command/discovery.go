package command

import (
	"encoding/json"

	"muster/catalog"
)

// Register creates or replaces a node, with at most one instance and any number of checks. Unchanged rows keep their
// indexes.
type Register struct {
	Node catalog.Node
	// SkipNodeUpdate leaves an existing node unchanged. Only Node.Name is read then.
	SkipNodeUpdate bool              `json:",omitempty"`
	Instance       *catalog.Instance `json:",omitempty"` // the state sets its Node field
	Checks         []*catalog.Check  `json:",omitempty"` // the state sets their Node fields
	// Own is set by the node's own agent. The status of a check with remote observers then counts as one observation.
	// Without Own, the status holds until the first observation arrives.
	Own bool `json:",omitempty"`
	// Proven lists the instances on the node whose guards count a failure if the command leaves them critical. The
	// servers' state sets it for its followers, and ignores what a sender has set.
	Proven []string `json:",omitempty" level:"7"`
}

// Deregister removes an instance with its checks (ServiceID), a check (CheckID), or the node with everything on it
// (neither). Removing something that does not exist succeeds. The check of a hold stays, and the Result is not OK.
type Deregister struct {
	Node      string
	ServiceID string `json:",omitempty"`
	CheckID   string `json:",omitempty"`
}

// SetStatus records a probe's result. It fails with NotFound if the check is not registered.
type SetStatus struct {
	Node      string
	CheckID   string
	Status    catalog.Status
	Condition catalog.Condition `json:",omitempty" level:"5"`
	LateCause catalog.LateCause `json:",omitempty" level:"9"`
	Output    string            `json:",omitempty"`
}

// Observe replaces an observer's result for a check. If Defined differs from the check's DefinedIndex, the result is
// for an old definition: nothing changes and the Result is not OK. It fails with NotFound for an unknown check, and
// with Conflict if the observer is not a live agent that accepts checks.
//
// The check's status follows these rules:
//   - Abstaining observers do not count. An observer whose node fails, leaves or stops accepting checks loses its
//     observation.
//   - The status changes only once more than half of the expected observers have reported. The expected number is the
//     requested one, or the number available if that is lower.
//   - The status is the median of the reports, in the order passing, warning, critical. With two middle values, the
//     status moves only as far as needed to lie between them, so a tie changes nothing.
//   - The output comes from the node's own agent if it reports that status, else from the first such observer by name.
type Observe struct {
	Node     string
	CheckID  string
	Observer string
	Defined  uint64         // the check's DefinedIndex; the node's own agent may send 0 to match any
	Status   catalog.Status `json:",omitempty"` // empty: abstain
	Output   string         `json:",omitempty"`
	Retract  bool           `json:"Withdraw,omitempty"` // the observer has stopped; Status and Output are ignored
}

// UpdateCoordinates stores node coordinates. It skips unregistered nodes without an error, because they may have just
// left. ModifyIndex is ignored.
type UpdateCoordinates struct {
	Updates []catalog.NodeCoordinate // at most MaxCoordinateUpdates
}

// GrantTag gives an exclusive tag to the claim that has waited for it. If another claim is next by now, or the holder has
// recovered since, nothing changes and the Result is not OK. It requires level 6.
type GrantTag struct {
	Service, Tag string
	ClaimIndex   uint64 // identifies the claim
	FailedIndex  uint64 `json:",omitempty"` // identifies the holder's failure
}

// ForcePrimary gives the tag of a single primary to an instance that claims it, even if that instance is behind. It fails
// with Conflict while a healthy instance has the tag. It requires level 10.
//
// The command either moves the tag or changes nothing, so it cannot stay armed for a later failover. Nor can a copy that
// arrives late: if the service has changed since the sender looked, the Result is not OK.
type ForcePrimary struct {
	Node, ID     string
	Tag          string
	ServiceIndex uint64 // the query index of the instance's service, as the sender saw it
}

// AdvanceTransitions expires recorded failures and advances slow starts.
type AdvanceTransitions struct {
	Transitions []TransitionRef `json:"Turns"`
}

// TransitionRef names a health transition. For a slow start, Step is the next step, and RampSteps ends it.
type TransitionRef struct {
	Node  string
	ID    string
	Index uint64
	Step  int `json:",omitempty"`
}

// LiftBrake overrides a service's brake, so that answers omit its failed instances. It fails with NotFound if there is
// no brake.
type LiftBrake struct {
	Service string
}

// SetPreparedQuery creates a query, or replaces the one with its ID if Update is set. The query's indexes are ignored.
type SetPreparedQuery struct {
	Query  catalog.PreparedQuery
	Update bool `json:",omitempty"`
	// Checked means that a server has already applied the command. Feed followers get this form, because they have no
	// sessions to check.
	Checked bool `json:",omitempty"`
}

// DeletePreparedQuery deletes a query. It fails with NotFound for an unknown ID.
type DeletePreparedQuery struct{ ID string }

// FireEvent appends an event. [Result.EventID] returns its ID.
type FireEvent struct {
	Name          string
	Payload       []byte `json:",omitempty"`
	NodeFilter    string `json:",omitempty"`
	ServiceFilter string `json:",omitempty"`
	TagFilter     string `json:",omitempty"`
	// Seed is a random number from the sender. The event's ID is derived from it and the raft index.
	Seed uint64
}

// Validate returns an error for a malformed event or filter.
func (c *FireEvent) Validate() error {
	if err := c.ValidateFields(); err != nil {
		return err
	}
	for _, f := range []struct{ field, text string }{{"node", c.NodeFilter}, {"service", c.ServiceFilter}, {"tag", c.TagFilter}} {
		if _, err := catalog.CompilePattern(f.field, f.text); err != nil {
			return err
		}
	}
	return nil
}

// ValidateFields is Validate without compiling the filters. Its result is the same in every release, so the state can
// use it.
func (c *FireEvent) ValidateFields() error {
	switch {
	case c.Name == "" || catalog.HasControl(c.Name):
		return catalog.Errorf(catalog.Invalid, "name: %q is missing or has a control character", c.Name)
	case len(c.Name) > catalog.MaxEventName:
		return catalog.Errorf(catalog.Invalid, "name: has %d bytes, the limit is %d", len(c.Name), catalog.MaxEventName)
	case len(c.Payload) > catalog.MaxEventPayload:
		return catalog.Errorf(catalog.TooLarge, "the payload has %d bytes, the limit is %d", len(c.Payload), catalog.MaxEventPayload)
	case max(len(c.NodeFilter), len(c.ServiceFilter), len(c.TagFilter)) > catalog.MaxPatternBytes:
		return catalog.Errorf(catalog.Invalid, "a filter has more than %d bytes", catalog.MaxPatternBytes)
	case c.TagFilter != "" && c.ServiceFilter == "":
		return catalog.Errorf(catalog.Invalid, "tag: a filter of tags needs one of services")
	}
	return nil
}

// EventID returns the ID of the event that a FireEvent created, or "" if the result lost it.
func (r Result) EventID() string {
	var id string
	_ = json.Unmarshal(r.Data, &id) // unreadable data counts as lost
	return id
}

package catalog

import "strings"

// CheckOrigin says who writes a check, and why. No row stores it, so it is the same for the rows of every release.
type CheckOrigin uint8

// The origins of a check.
const (
	// FromRegistration is a check that a definition or a request has registered.
	FromRegistration CheckOrigin = iota
	// FromMaintenance is an agent's maintenance of its node or of one instance.
	FromMaintenance
	// FromHold is the check that the state gives an instance while a [Hold] selects it.
	FromHold
	// FromLiveness is [SerfHealth], in which the leader records whether a node's agent is alive.
	FromLiveness
)

// holdCheckPrefix starts like the ID of every maintenance check of an instance. So Consul's clients
// treat the check as one.
const holdCheckPrefix = ServiceMaintenancePrefix + "_hold:"

// HoldCheckID returns the ID of the check that an instance has while it is held.
func HoldCheckID(instanceID string) string { return holdCheckPrefix + instanceID }

// OriginOfCheck derives a check's origin from its ID and that of its instance, which is empty for a check of a node.
func OriginOfCheck(id, instanceID string) CheckOrigin {
	held, likeHold := strings.CutPrefix(id, holdCheckPrefix)
	switch {
	case id == SerfHealth:
		return FromLiveness
	case likeHold && held != "" && held == instanceID: // an instance's own ID may start with "_hold:"
		return FromHold
	case id == NodeMaintenance, strings.HasPrefix(id, ServiceMaintenancePrefix):
		return FromMaintenance
	}
	return FromRegistration
}

// Origin returns who writes the check.
func (c *Check) Origin() CheckOrigin { return OriginOfCheck(c.ID, c.ServiceID) }

// ByServers reports whether the servers write and remove such a check. An agent ignores it when it compares the catalog
// with its own registrations.
func (o CheckOrigin) ByServers() bool { return o == FromHold || o == FromLiveness }

// IsMaintenance reports whether maintenance mode or a hold created the check.
func (c *Check) IsMaintenance() bool {
	origin := c.Origin()
	return origin == FromMaintenance || origin == FromHold
}

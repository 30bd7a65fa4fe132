package catalog

// Status is the health of a check. [Worst] derives that of an instance or node.
type Status string

// The statuses, from best to worst.
const (
	Passing  Status = "passing"
	Warning  Status = "warning"
	Critical Status = "critical"
	// Maintenance is never stored. [Worst] returns it for a maintenance check.
	Maintenance Status = "maintenance"
)

// Valid reports whether a check may have this status.
func (s Status) Valid() bool { return s == Passing || s == Warning || s == Critical }

// Healthy reports whether DNS answers include an instance with this status by default.
func (s Status) Healthy() bool { return s == Passing || s == Warning }

// Rank orders statuses from best (0) to worst.
func (s Status) Rank() int {
	switch s {
	case Maintenance:
		return 3
	case Critical:
		return 2
	case Warning:
		return 1
	default:
		return 0
	}
}

// IDs and outputs of built-in checks. The IDs are Consul's.
const (
	// SerfHealth is the node check that reports whether its agent is alive.
	SerfHealth = "serfHealth"
	// NoServerOutput is that check's output for a live agent that cannot reach a server. The check passes, but the
	// node's other checks may be stale.
	NoServerOutput = "Agent alive, but cannot reach a server: the status of its checks may be outdated"
	// NodeMaintenance is the check that takes a whole node out of service.
	NodeMaintenance = "_node_maintenance"
	// ServiceMaintenancePrefix, followed by a service id, is the check that takes one instance out of service.
	ServiceMaintenancePrefix = "_service_maintenance:"
	// ServersService is the service that lists the servers.
	ServersService = "consul"
)

// Worst returns the worst status among checks. It is Passing if there are none, and Maintenance if one is a maintenance
// check.
func Worst(checks []*Check) Status {
	worst := Passing
	for _, c := range checks {
		s := c.Status
		if c.IsMaintenance() {
			s = Maintenance
		}
		if s.Rank() > worst.Rank() {
			worst = s
		}
	}
	return worst
}

package catalog

// ListenerState says whether an agent watches the listening socket of a check's target. A watched check is probed
// immediately when the socket closes or opens. Empty means unknown, or that the check has no such socket.
type ListenerState string

// The states of a listener.
const (
	ListenerWatched     ListenerState = "watched"
	ListenerClosed      ListenerState = "closed"
	ListenerHidden      ListenerState = "hidden"
	ListenerRemote      ListenerState = "remote"
	ListenerUnavailable ListenerState = "unavailable"
	ListenerOff         ListenerState = "off"
)

// Describe explains the state to an operator.
func (l ListenerState) Describe() string {
	const interval = "The check runs only at its interval: "
	switch l {
	case ListenerWatched:
		return "The agent watches the listening socket, and probes at once when it closes."
	case ListenerClosed:
		return "Nothing listens on the port. The agent probes at once when a socket opens."
	case ListenerHidden:
		return interval + "the port answers without a visible listening socket, as with a NAT rule."
	case ListenerRemote:
		return interval + "its target is on another host."
	case ListenerUnavailable:
		return interval + "the agent cannot look up listening sockets; its log says why."
	case ListenerOff:
		return interval + "disable_listener_watch is set, or the agent does not run on Linux."
	}
	return ""
}

package source

import (
	"log/slog"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/health"
)

// Status is the sync status of a source.
type Status struct {
	Name     string    // the catalog.MetaSource of its services
	Kind     string    //
	Current  bool      // in sync; otherwise the catalog has the last known state
	Since    time.Time // when Current last changed
	Error    string    // the last failure, kept after recovery; empty if there was none
	Services int       // number of copied instances
	// PrivatePorts names the ports of containers that are not registered, because they are published only on loopback.
	PrivatePorts string
	// Notes say what does not work as it should, such as a container that is not registered as it asks.
	// They must not be modified.
	Notes []Note
}

// Note describes a problem of one thing that a source registers, such as a container.
type Note struct {
	Services []string // the names that it concerns
	Text     string
}

// A Handle is a source's connection to its agent. It is safe for concurrent use.
type Handle struct {
	Logger *slog.Logger

	source   Source
	spec     Spec
	local    Registrations
	answered <-chan struct{} // closed by the first Register, MarkStale or SkipWait
	answer   func()

	mu     sync.Mutex
	shown  bool
	status Status
}

// Register replaces the services that a local source has on this node. results holds, by check ID, the results of the
// checks that the source evaluates itself. refused says, by service ID, why a service was skipped. A reload may free an
// ID, so the source registers again after each.
func (h *Handle) Register(services []catalog.ServiceDefinition, results map[string]health.Result) (refused map[string]error, err error) {
	defer h.answer()
	return h.local.LoadCopies(h.spec.Kind, services, results)
}

// SkipWait lets the agent's first sync go ahead, because none of the source's copies in the catalog can still be right.
func (h *Handle) SkipWait() { h.answer() }

// StoppedContainers is that of [Registrations].
func (h *Handle) StoppedContainers() []string { return h.local.StoppedContainers() }

// ForgetContainer is that of [Registrations].
func (h *Handle) ForgetContainer(id string) { h.local.ForgetContainer(id) }

// SetPrivatePorts sets that field of the status.
func (h *Handle) SetPrivatePorts(ports string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.status.PrivatePorts = ports
}

// SetNotes sets that field of the status.
func (h *Handle) SetNotes(notes []Note) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.status.Notes = notes
}

// Show starts a new status, which is not in sync yet. The name may be set later.
func (h *Handle) Show(name string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.shown, h.status = true, Status{Kind: h.spec.Kind, Name: name, Since: time.Now()}
}

// Hide removes the status, for example while another agent does the copying.
func (h *Handle) Hide() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.shown = false
}

// SetName sets the name, for a system that reports its own.
func (h *Handle) SetName(name string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.status.Name = name
}

// MarkCurrent records that the source is in sync, with the given number of instances. It reports whether the state
// changed.
func (h *Handle) MarkCurrent(services int) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.status.Services = services
	return h.setCurrent(true)
}

// SetServices sets the number of copied instances without changing the sync state.
func (h *Handle) SetServices(services int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.status.Services = services
}

// MarkStale records why the source is out of sync. It reports whether the state changed or this is the first failure.
func (h *Handle) MarkStale(cause error) bool {
	defer h.answer()
	h.mu.Lock()
	defer h.mu.Unlock()
	first := h.status.Error == ""
	h.status.Error = cause.Error()
	return h.setCurrent(false) || first
}

func (h *Handle) setCurrent(current bool) bool {
	if h.status.Current == current {
		return false
	}
	h.status.Current, h.status.Since = current, time.Now()
	return true
}

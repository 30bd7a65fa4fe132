package registration

import (
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/pkg/decode"
	"muster/catalog/pkg/throttle"
)

// The API ignores unknown keys, because libraries send many. So "Chek": {...} registers a service without a check, which
// stays in DNS when it dies. No list of typos finds every such key, and refusing them would break libraries. But a check
// is an object, and few unknown keys hold one. So those get a warning if the service has no check.

const (
	maxNamedKeys = 5
	// uncheckedLogInterval is long, because many programs register again every few seconds.
	uncheckedLogInterval = 10 * time.Minute
)

// UnknownObjects lists the first unknown keys of a registration that hold objects.
type UnknownObjects []string

// Note adds an unknown key if it holds an object that is not empty.
func (u *UnknownObjects) Note(key decode.ForeignKey) {
	if key.HoldsObject && !key.Empty && len(*u) < maxNamedKeys {
		*u = append(*u, fmt.Sprintf("%.100s", key.Text))
	}
}

// HasCheck reports whether one of the checks judges the health of an instance.
func HasCheck(checks []*catalog.Check, id string) bool {
	return slices.ContainsFunc(checks, func(c *catalog.Check) bool { return c.ServiceID == id && !c.IsMaintenance() })
}

// UncheckedWarner warns of services that have no check, but unknown keys with objects. It is safe for concurrent use.
type UncheckedWarner struct {
	log   *slog.Logger
	lines throttle.Log // by the list of keys, so that one mistake on many instances is one line
}

// NewUncheckedWarner returns an UncheckedWarner.
func NewUncheckedWarner(log *slog.Logger) *UncheckedWarner {
	return &UncheckedWarner{log: log, lines: throttle.Log{Interval: uncheckedLogInterval}}
}

// Warn logs the keys of an instance, unless it has logged the same keys lately. It returns the header for the caller.
func (w *UncheckedWarner) Warn(id string, unknown UnknownObjects) http.Header {
	keys := strings.Join(unknown, ", ")
	if suppressed, due := w.lines.AllowKey(keys); due {
		w.log.Warn("a service has no check, and its registration has unknown keys", "service", id, "keys", keys, "suppressed", suppressed)
	}

	text := fmt.Sprintf(`the service has no check, and these unknown keys are ignored: %s. A check goes into "Check"`, keys)
	return http.Header{api.WarningHeader: {text}}
}

package client

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"muster/catalog/api"
)

const (
	// maxSilence is how long a stream of changes may be silent: three of the beats it has when nothing changes.
	maxSilence = 3 * api.EventHeartbeat
	// maxMessage bounds one message.
	maxMessage = 64 << 20
)

// errSilence is why a stream of which nothing comes any more is given up.
var errSilence = fmt.Errorf("no data for %v", maxSilence)

// Place is a place in the history of a catalog, up to which a client has seen all
// changes. The zero value is none.
type Place struct {
	Index   uint64
	Lineage string // names the history; empty: it is not known, and the index is trusted
}

// Change is one message of the stream of changes.
type Change struct {
	// Event is "begin", "change" or "reset", as GET /v1/events/stream tells them.
	// Empty: the agent is there, and has nothing to tell.
	Event string
	// At is where to go on when the stream breaks. Without an index: where it was.
	At Place
	// Change is what has changed; nil unless the event is "change".
	Change *api.CatalogChange
}

// NodeInfos returns all nodes with all that is on them.
func (c *Client) NodeInfos(ctx context.Context, q Query) ([]api.NodeInfo, error) {
	return get[[]api.NodeInfo](ctx, c, "/v1/internal/ui/nodes", "", q.values())
}

// Changes follows the changes of nodes, services and checks behind a place, with none from now on, and
// has take called for each message in turn, by the goroutine that calls it. It returns when ctx ends, the stream breaks or falls silent,
// or take fails; never without an error.
func (c *Client) Changes(ctx context.Context, since Place, take func(Change) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(maxSilence, func() { cancel(errSilence) })
	defer silence.Stop()
	call := apiCall{method: http.MethodGet, path: "/v1/events/stream", query: url.Values{}}
	if since.Index > 0 {
		call.query.Set("index", strconv.FormatUint(since.Index, 10))
		if since.Lineage != "" {
			call.query.Set("lineage", since.Lineage)
		}
	}
	resp, err := c.send(ctx, call)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	lines := bufio.NewScanner(resp.Body)
	lines.Buffer(nil, maxMessage)
	message, lineage := Change{}, since.Lineage
	for lines.Scan() {
		silence.Reset(maxSilence)
		if lines.Text() != "" {
			if err := message.line(lines.Bytes()); err != nil {
				return c.failed(ctx, call, err)
			}
			continue
		}
		lineage = cmp.Or(message.At.Lineage, lineage) // not every message names it
		message.At.Lineage = lineage
		silence.Stop() // take may take its time
		if err := take(message); err != nil {
			return err
		}
		silence.Reset(maxSilence)
		message = Change{}
	}
	err = lines.Err()
	if err == nil {
		err = errors.New("the agent ended the stream")
	}
	return c.failed(ctx, call, err)
}

// line adds a line of a message to it.
func (m *Change) line(line []byte) (err error) {
	field, value, _ := strings.Cut(string(line), ": ")
	switch field {
	case "id":
		m.At.Index, err = strconv.ParseUint(value, 10, 64)
	case "event":
		m.Event = value
	case "data":
		if m.Event == "change" {
			m.Change = &api.CatalogChange{}
			err = json.Unmarshal([]byte(value), m.Change)
			m.At.Lineage = m.Change.Lineage
		} else {
			err = json.Unmarshal([]byte(value), &m.At)
		}
	}
	if err != nil {
		return fmt.Errorf("%s of a message: %w", field, err)
	}
	return nil
}

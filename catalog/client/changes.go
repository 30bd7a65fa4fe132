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
	// maxSilence is how long a change stream may be silent: three heartbeats.
	maxSilence = 3 * api.EventHeartbeat
	// maxMessage limits the size of one message.
	maxMessage = 64 << 20
)

var errSilence = fmt.Errorf("no data for %v", maxSilence)

// Place is a position in a catalog's lineage, up to which a client has seen all changes. The zero value means none.
type Place struct {
	Index   uint64
	Lineage string // ID of the lineage; if it is empty, the agent trusts the index
}

// Change is one message of the change stream.
type Change struct {
	// Event is "begin", "change" or "reset", as in GET /v1/events/stream. It is empty for a heartbeat.
	Event string
	// At is where to resume if the stream breaks. If its index is 0, the previous position still applies.
	At Place
	// Change holds the changed rows. It is nil unless Event is "change".
	Change *api.CatalogChange
}

// NodeInfos returns all nodes with their instances and checks.
func (c *Client) NodeInfos(ctx context.Context, q Query) ([]api.NodeInfo, error) {
	return get[[]api.NodeInfo](ctx, c, "/v1/internal/ui/nodes", "", q.values())
}

// Changes streams the changes of nodes, services and checks after since, or from now on if since is zero. It calls take
// for each message, on the calling goroutine. It always returns an error: when ctx ends, the stream breaks or stays
// silent, or take fails.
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
			if err := message.parseLine(lines.Bytes()); err != nil {
				return c.transportError(ctx, call, err)
			}
			continue
		}
		lineage = cmp.Or(message.At.Lineage, lineage) // not every message includes it
		message.At.Lineage = lineage
		silence.Stop() // take may be slow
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
	return c.transportError(ctx, call, err)
}

// parseLine adds one line of a server-sent event to the message.
func (m *Change) parseLine(line []byte) (err error) {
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

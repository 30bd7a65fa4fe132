package watch

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"muster/catalog/pkg/atomicfile"
)

// Seen records the last result that a handler was called for. The zero value means none.
type Seen struct {
	Index  uint64   // of the response
	Sum    string   // SHA-256 of the handler's input, in hexadecimal
	Events []string `json:",omitempty"` // event IDs, newest last; at most maxSeenEvents

	// Readable says that Events is empty only if there were none, and not because of ACLs. Releases up to 0.8.0 omit it.
	Readable bool `json:",omitempty"`
	// Failure is the error with which that call has ended, if the watch has a [LastRun].
	Failure string `json:",omitempty"`
}

// maxSeenEvents is twice the number of events that an agent lists, so that no old event looks new.
const maxSeenEvents = 512

// changes returns the part of a result that the handler must get, or nil, and the new value of seen.
func (p *Plan) changes(seen Seen, body json.RawMessage, index uint64) (data json.RawMessage, after Seen, err error) {
	if p.Type == "event" {
		return p.newEvents(seen, body, index)
	}
	h := sha256.Sum256(body)
	after = Seen{Index: index, Sum: hex.EncodeToString(h[:])}

	// The index does not count: another token may see other data at the same index.
	if seen.Sum == after.Sum {
		return nil, after, nil
	}
	return body, after, nil
}

// newEvents returns the events with unseen IDs. It compares IDs because old events can leave the list and reappear.
func (p *Plan) newEvents(seen Seen, body json.RawMessage, index uint64) (json.RawMessage, Seen, error) {
	var rows []json.RawMessage
	if err := json.Unmarshal(body, &rows); err != nil {
		return nil, seen, fmt.Errorf("watch: the answer is not a list of events: %w", err)
	}
	after := Seen{Index: index, Events: slices.Clone(seen.Events), Readable: true}
	var fresh []json.RawMessage
	for _, row := range rows {
		var event struct{ ID string }
		if err := json.Unmarshal(row, &event); err != nil || event.ID == "" {
			return nil, seen, errors.New("watch: an event has no id")
		}
		if !slices.Contains(after.Events, event.ID) {
			fresh = append(fresh, row)
			after.Events = append(after.Events, event.ID)
		}
	}
	after.Events = after.Events[max(0, len(after.Events)-maxSeenEvents):]
	if len(fresh) == 0 || p.Fresh && seen.Index == 0 {
		return nil, after, nil
	}
	data, err := json.Marshal(fresh)
	return data, after, err
}

// fileMagic starts a watch's state file. The number is the format version.
const fileMagic = "muster-watch 1"

// load reads the state file. A missing file is not an error.
func load(path string) (Seen, error) {
	var s Seen
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		return s, err
	}
	head, body, _ := bytes.Cut(data, []byte("\n"))
	if string(head) != fileHead(body) {
		return s, errors.New("the checksum does not match, or it is of another version")
	}
	return s, json.Unmarshal(body, &s)
}

// save writes the state file, readable only by its owner.
func (s Seen) save(path string) error {
	body, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return atomicfile.Replace(path, append([]byte(fileHead(body)+"\n"), body...))
}

func fileHead(body []byte) string { return fmt.Sprintf("%s %x", fileMagic, sha256.Sum256(body)) }

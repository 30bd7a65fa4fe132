package leader

import (
	"errors"
	"io/fs"
	"log/slog"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/atomicfile"
	"muster/catalog/pkg/checkedjson"
	"muster/catalog/pkg/longlock"
	"muster/consensus"
	"muster/consensus/rpc"
)

// ArrivalRecorder remembers when this server got its vote, and which servers voted before it. The leader learns from that
// which dead servers are replaced, below [catalog.LevelSize]. Its methods are safe for concurrent use.
//
// Each server keeps its own record. So the record outlasts a change of the leader, needs no common clock, and also exists
// when a leader of an older release has added the server.
type ArrivalRecorder struct {
	self    string // node ID
	path    string // "" saves nothing
	servers func() []consensus.Server
	log     *slog.Logger

	mu       longlock.Mutex
	record   arrivalRecord
	firstRun bool // the vote came while this recorder ran
}

// arrivalRecord is the content of the file. Its field names are JSON keys.
type arrivalRecord struct {
	Older []string  // node IDs; empty for a server that founded the cluster
	Voted time.Time `json:",omitzero"` // zero while the server waits for its vote
}

// NewArrivalRecorder continues the record in a file. servers returns the raft configuration as this server knows it.
func NewArrivalRecorder(self, path string, servers func() []consensus.Server, log *slog.Logger) *ArrivalRecorder {
	r := &ArrivalRecorder{self: self, path: path, servers: servers, log: log}
	if path == "" {
		return r
	}

	var record arrivalRecord
	err := checkedjson.Read(path, &record)
	switch {
	case err == nil:
		r.record = record
	case !errors.Is(err, fs.ErrNotExist):
		atomicfile.GiveUp(log, path, "which servers this one replaces; a dead one may need muster force-leave", err)
	}
	return r
}

// Update brings the record in line with the raft configuration. It returns nil unless this server has joined a running
// cluster and has got its vote.
//
// Call it for each request of this server's status. A leader promotes a server only after it has answered one, so the
// record cannot miss the time without a vote.
func (r *ArrivalRecorder) Update() *rpc.Arrival {
	r.mu.Lock()
	defer r.mu.Unlock()
	var others []string
	listed, votes := false, false
	for _, s := range r.servers() {
		if catalog.EqualFold(s.ID, r.self) {
			listed, votes = true, s.Voter
		} else if s.Voter {
			others = append(others, s.ID)
		}
	}
	waited := len(r.record.Older) > 0 && r.record.Voted.IsZero()
	switch {
	case !listed: // it may be reading configurations from before its time
	case !votes && (!waited || !slices.Equal(r.record.Older, others)):
		r.save(arrivalRecord{Older: others})
	case votes && waited:
		r.save(arrivalRecord{Older: r.record.Older, Voted: time.Now()})
		r.firstRun = true
	}
	if !votes || r.record.Voted.IsZero() {
		return nil
	}
	return &rpc.Arrival{Older: r.record.Older, Age: time.Since(r.record.Voted), FirstRun: r.firstRun}
}

// save replaces the record. If the disk refuses it, the record lasts until the agent stops.
func (r *ArrivalRecorder) save(record arrivalRecord) {
	r.record = record
	if r.path == "" {
		return
	}
	if err := checkedjson.Write(r.path, record); err != nil {
		r.log.Warn("cannot save which servers this one replaces", "file", r.path, "error", err)
	}
}

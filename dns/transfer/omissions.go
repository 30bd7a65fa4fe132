package transfer

import (
	"context"
	"slices"
	"time"

	"muster/catalog/pkg/wait"
	"muster/dns/resolve"
)

const (
	// minScanPause is the least time between two scans for omissions. The pause is also scanPauseFactor times as long
	// as the last scan, so that a large zone costs at most 1 % of a processor.
	minScanPause, scanPauseFactor = 5 * time.Second, 100
	maxScanPause                  = 10 * time.Minute
	// maxOmissions limits the omissions of each kind that are kept.
	maxOmissions = 20
)

// Omissions is what transfers leave out of the zones.
type Omissions struct {
	// Records are RRsets that secondaries have only in part.
	Records []resolve.Omission
	// Names are too long for DNS. No server can answer them, so secondaries lack nothing.
	Names []resolve.Omission
}

// Omissions returns the result of the last scan. It is empty while nobody uses transfers.
func (s *Server) Omissions() Omissions {
	if found := s.omissions.Load(); found != nil {
		return *found
	}
	return Omissions{}
}

// scanOmissions scans the zones after they change, until ctx ends. Transfers cannot report omissions themselves: most
// are incremental, and any server may serve them.
func (s *Server) scanOmissions(ctx context.Context) {
	var lastSet *zones
	var lastSerial uint32
	pace := wait.Pace{Factor: scanPauseFactor, Max: maxScanPause}
	for pause := minScanPause; wait.Sleep(ctx, pause) == nil; {
		set, snap, began := s.current.Load(), s.State.Snapshot(), time.Now()
		serial, ok := snap.ZoneSerial()
		if pause = minScanPause; !ok || !s.used.Load() || set == lastSet && serial == lastSerial {
			continue
		}
		lastSet, lastSerial = set, serial
		var found Omissions
		for _, origin := range set.exporter.Origins() {
			set.exporter.Zone(origin).Omissions(ctx, snap, found.add)
		}
		if before := s.Omissions(); len(found.Records) > 0 && len(before.Records) == 0 {
			s.Logger.Warn("zone transfers leave out records; muster doctor lists them", "first", found.Records[0].String())
		}
		s.omissions.Store(&found)
		pause = max(minScanPause, pace.After(time.Since(began)))
	}
}

func (o *Omissions) add(one resolve.Omission) {
	list := &o.Records
	if one.Type == 0 {
		list = &o.Names
	}
	if len(*list) < maxOmissions && !slices.Contains(*list, one) {
		*list = append(*list, one)
	}
}

// markUsed starts what only transfers need: the journal of changes, and the scan for omissions.
func (s *Server) markUsed() {
	s.used.Store(true)
	s.State.ZoneJournal().Keep(journalVersions)
}

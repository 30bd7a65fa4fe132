package transfer

import (
	"context"
	"time"

	mdns "github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/state"
	"muster/dns"
	"muster/dns/resolve"
)

// serve answers an authorized query: incrementally if the client asks for that and the journal has its serial, and
// otherwise with the whole zone.
func (s *Server) serve(ctx context.Context, w dns.ResponseWriter, q *mdns.Msg, zone *resolve.ExportedZone, trusted bool) {
	began := time.Now()
	now := s.State.Changes().Snapshot()
	row, _ := now.Zone()
	if row == nil { // a restore removed it
		s.reply(w, q, mdns.RcodeServerFailure)
		return
	}
	out := newStream(ctx, w, q)
	kind, serial := "full", row.Serial()
	if has, asked := serialOf(q); asked {
		if trusted && catalog.SerialBefore(serial, has) {
			s.reportAhead(has)
		}
		steps, known := s.State.ZoneJournal().Since(has)
		switch {
		case w.UDP() || !catalog.SerialBefore(has, serial): // over UDP this makes the client retry over TCP (RFC 1995 section 2)
			out.add(zone.SOA(serial))
			s.report(out, zone, "none", serial, began)
			return
		case known && sendIncremental(out, zone, steps):
			s.report(out, zone, "differences", steps[len(steps)-1].Serial, began)
			return
		}
	} else if w.UDP() {
		s.reply(w, q, mdns.RcodeRefused)
		return
	}
	soa := zone.SOA(serial)
	out.add(soa)
	zone.Records(now, out.add)
	out.add(soa)
	s.report(out, zone, kind, serial, began)
}

// serialOf returns the client's serial from an IXFR query.
func serialOf(q *mdns.Msg) (serial uint32, ok bool) {
	if q.Question[0].Qtype != mdns.TypeIXFR || len(q.Ns) != 1 {
		return 0, false
	}
	soa, ok := q.Ns[0].(*mdns.SOA)
	if !ok {
		return 0, false
	}
	return soa.Serial, true
}

// sendIncremental sends the changes from the first version to the last as one step. It reports false, and sends
// nothing, if a full transfer is cheaper.
func sendIncremental(out *stream, zone *resolve.ExportedZone, steps []state.ZoneVersion) bool {
	var parts state.ZoneDelta
	for _, s := range steps[1:] {
		parts.Add(s.Parts)
	}
	from, to := steps[0], steps[len(steps)-1]
	gone, added, ok := zone.Diff(from.Snapshot, to.Snapshot, parts)
	if !ok {
		return false
	}
	soa := zone.SOA(to.Serial)
	out.add(soa)
	out.add(zone.SOA(from.Serial))
	for _, rr := range gone {
		out.add(rr)
	}
	out.add(soa)
	for _, rr := range added {
		out.add(rr)
	}
	out.add(soa)
	return true
}

func (s *Server) report(out *stream, zone *resolve.ExportedZone, kind string, serial uint32, began time.Time) {
	if err := out.end(); err != nil {
		s.Logger.Info("zone transfer aborted", "zone", zone.Origin(), "client", out.w.Client(), "error", err)
		return
	}
	s.Metrics.Transferred(kind)
	s.Logger.Debug("zone transferred", "zone", zone.Origin(), "client", out.w.Client(), "content", kind, "serial", serial,
		"records", out.records, "bytes", out.bytes, "took", time.Since(began).Round(time.Microsecond))
}

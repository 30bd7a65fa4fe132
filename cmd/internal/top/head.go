package top

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"muster/catalog/api"
	"muster/cmd/internal/terminal"
)

const (
	timeLayout   = "15:04:05"
	servfail     = "SERVFAIL"
	staleSeconds = 2 // normally the leader is heard from much more often
)

// header returns the header's segments, the most important first.
func (m *Model) header() []segment {
	segments := append([]segment{{"muster top", title}}, m.connectionStatus()...)
	if m.shown == nil {
		return segments
	}
	return slices.Concat(segments, m.shown.agent(), m.shown.cluster(), m.shown.catalog())
}

// connectionStatus says whether the display is live, paused or disconnected.
func (m *Model) connectionStatus() []segment {
	var out []segment
	switch {
	case m.streamOutage.err != nil:
		out = append(out, segment{fmt.Sprintf("not reachable since %s (%s): %s", m.streamOutage.since.Format(timeLayout), formatAge(m.now.Sub(m.streamOutage.since)), terminal.OneLine(m.streamOutage.err.Error())), bad})
	case m.sampleOutage.err != nil:
		out = append(out, segment{fmt.Sprintf("no figures since %s: %s", m.sampleOutage.since.Format(timeLayout), terminal.OneLine(m.sampleOutage.err.Error())), bad})
	case m.cluster == nil:
		out = append(out, segment{"reading the catalog", caution})
	case !m.paused:
		out = append(out, segment{"live", good})
	}
	if m.paused {
		text := "PAUSED"
		switch n := len(m.held); {
		case m.heldRows > maxHeldRows:
			text += ", too many changes to keep"
		case n > 0:
			text += fmt.Sprintf(", %d behind", n)
		}
		out = append(out, segment{text, caution})
	}
	return out
}

// agent describes the agent that top is connected to.
func (s *Sample) agent() []segment {
	c := s.Self.Config
	role := "client"
	if c.Server {
		role = "server"
	}
	return []segment{{terminal.OneLine(fmt.Sprintf("%s, %s in %s, %s", c.NodeName, role, c.Datacenter, c.Own())), title}}
}

// leader returns the leader's name and address. An unknown name is replaced by the address. Both are empty if there is
// no leader.
func (s *Sample) leader() (name, address string) {
	address = s.Self.Stats["consul"]["leader_addr"]
	if address == "" || s.Raft == nil {
		return address, address
	}
	i := slices.IndexFunc(s.Raft.Servers, func(p api.RaftPeer) bool { return p.Address == address })
	if i < 0 {
		return address, address
	}
	return s.Raft.Servers[i].Node, address
}

// servers counts the servers and the voters. s.Raft must not be nil.
func (s *Sample) servers() (all, voters int) {
	for _, p := range s.Raft.Servers {
		if p.Voter {
			voters++
		}
	}
	return len(s.Raft.Servers), voters
}

// cluster describes the leader, the servers and the members.
func (s *Sample) cluster() []segment {
	lead := segment{"no leader", bad}
	if name, _ := s.leader(); name != "" {
		lead = segment{"leader " + terminal.OneLine(name), normal}
	}
	if f := s.Metrics; f.Term > 0 {
		lead.text += fmt.Sprintf(", term %.0f, last index %.0f", f.Term, f.LastIndex)
	}
	out := []segment{lead}
	if s.Raft != nil {
		servers, voters := s.servers()
		out = append(out, segment{terminal.Count(servers, "server") + ", " + terminal.Count(voters, "voter"), normal})
	}
	members := segment{fmt.Sprintf("members: %.0f alive, %.0f failed", s.Metrics.Alive, s.Metrics.Failed), normal}
	if s.Metrics.Failed > 0 {
		members.style = bad
	}
	return append(out, members)
}

// catalog describes the index and age of the agent's catalog.
func (s *Sample) catalog() []segment {
	f := s.Metrics
	p := segment{fmt.Sprintf("catalog at %.0f, %s old", f.CatalogIndex, formatAge(time.Duration(f.BehindSeconds*float64(time.Second)))), normal}
	if f.BehindEntries > 0 {
		p.text += fmt.Sprintf(", %.0f entries behind", f.BehindEntries)
	}
	if f.BehindEntries > 0 || f.BehindSeconds > staleSeconds {
		p.style = caution
	}
	return []segment{p}
}

// dns describes the DNS queries between the last two samples.
func (m *Model) dns() []segment {
	if !m.hasRates {
		return []segment{{"DNS -", title}}
	}
	r := &m.rates
	out := []segment{{"DNS " + perSecond(r.Queries), title}}
	weight := func(rcode string) float64 {
		if rcode == servfail {
			return math.Inf(1) // first, so that a narrow screen still shows it
		}
		return r.ByRcode[rcode]
	}
	rcodes := slices.SortedFunc(maps.Keys(r.ByRcode), func(a, b string) int {
		return cmp.Or(cmp.Compare(weight(b), weight(a)), strings.Compare(a, b))
	})
	for _, rcode := range rcodes {
		if n := r.ByRcode[rcode]; n > 0 {
			p := segment{terminal.OneLine(rcode) + " " + perSecond(n), normal}
			if rcode == servfail {
				p.style = bad
			}
			out = append(out, p)
		}
	}
	if !math.IsNaN(r.Cached) {
		out = append(out, segment{fmt.Sprintf("cached %.0f %%", r.Cached*100), normal},
			segment{"p50 " + formatLatency(r.P50) + ", p99 " + formatLatency(r.P99), normal})
	}
	return out
}

func perSecond(n float64) string {
	if n >= 1000 {
		return fmt.Sprintf("%.0f/s", n)
	}
	return fmt.Sprintf("%.1f/s", n)
}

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
	"muster/catalog/stats"
	"muster/cmd/internal/terminal"
)

// layout divides the lines of the screen.
type layout struct {
	header []string // the rendered header
	body   int      // rows of the list or lines of text, without the title and the column headings
	pane   int      // lines of the lower pane, including its title; 0 for no pane
	footer int
}

// layout computes the layout. A short screen gets no pane and a smaller header.
func (m *Model) layout() layout {
	lines := 2
	switch {
	case m.height >= 20:
		lines = 5
	case m.height >= 14:
		lines = 3
	}
	l := layout{header: m.paint.flow(m.header(), m.width, lines)}
	if m.height >= 8 {
		l.header = append(l.header, m.paint.flow(m.dns(), m.width, 1)...)
		l.header = append(l.header, m.paint.flow(m.failingNodes(), m.width, 1)...)
	}
	if m.typing || m.height >= 14 {
		l.footer = 1
	}
	if m.height >= 16 {
		switch m.page {
		case servicesPage:
			l.pane = m.height / 3
		case instancesPage:
			l.pane = m.height * 2 / 5
		}
	}
	l.body = m.height - len(l.header) - 1 - l.pane - l.footer
	if m.page != checksPage {
		l.body-- // the column headings
	}
	l.body = max(l.body, 1)
	return l
}

// body returns how many rows fit on the screen.
func (m *Model) body() int { return m.layout().body }

// View renders the screen as lines separated by newlines. It never exceeds the terminal's size.
func (m *Model) View() string {
	m.arrange()
	lines := m.helpLines()
	if !m.help {
		lines = m.lines()
	}
	if len(lines) > m.height {
		lines = lines[:max(m.height, 0)]
	}
	return strings.Join(lines, "\n")
}

func (m *Model) lines() []string {
	l := m.layout()
	var body, pane []string
	heading := 1
	switch m.page {
	case servicesPage:
		body, pane = m.serviceLines(l.body), m.eventLines(l.pane)
		heading++
	case instancesPage:
		body, pane = m.instanceLines(l.body), m.checkPane(l.pane)
		heading++
	case checksPage:
		body = m.checkPage(l.body)
	}
	lines := append(l.header, padLines(body, l.body+heading)...)
	lines = append(lines, padLines(pane, l.pane)...)
	if l.footer > 0 {
		lines = append(lines, m.footer())
	}
	return lines
}

// padLines pads or truncates lines to exactly n.
func padLines(lines []string, n int) []string {
	for len(lines) < n {
		lines = append(lines, "")
	}
	return lines[:n]
}

// rule draws a horizontal line with a title.
func (m *Model) rule(text string) string {
	text = terminal.Clip("── "+text+" ", m.width)
	return m.paint.draw(faint, text+strings.Repeat("─", max(m.width-terminal.Width(text), 0)))
}

// footer draws the filter while it is being typed, and otherwise the key hints.
func (m *Model) footer() string {
	if m.typing {
		text := "/" + *m.filter()
		if over := terminal.Width(text) + 1 - m.width; over > 0 { // keep the end visible, where the user types
			_, text = terminal.Cut(text, over)
		}
		return m.paint.draw(title, text) + m.paint.draw(highlight, "_")
	}
	keys := "q quit  ? help  / filter  f failing  p pause  enter open"
	if m.page != servicesPage {
		keys = "esc back  " + keys
	}
	return m.paint.draw(faint, terminal.Clip(keys, m.width))
}

// helpLines returns the help page.
func (m *Model) helpLines() []string {
	text := `muster top: the worst first

up down j k PgUp PgDn Home End   move
enter   open: instances, then checks
esc     back
/       filter by words
f       only failing ones
p       pause and resume
q       quit
ctrl-z  suspend

An instance is as bad as the worst of
its checks and its node's. DNS shows
the queries since the last update;
"cached" is the share of answers from
its cache. Changes are those seen since
top was started.

Any key goes back.`
	var out []string
	for line := range strings.Lines(text) {
		out = append(out, terminal.Clip(strings.TrimSuffix(line, "\n"), m.width))
	}
	return out
}

const (
	timeLayout = "15:04:05"
	servfail   = "SERVFAIL"
)

// header returns the header's segments, the most important first.
func (m *Model) header() []segment {
	segments := append([]segment{{"muster top", title}}, m.connectionStatus()...)
	if m.shown == nil {
		return segments
	}
	return slices.Concat(segments, m.shown.agent(), m.shown.cluster(), m.shown.catalog(), m.shown.caller())
}

// connectionStatus says whether the display is live, stale, paused or disconnected.
func (m *Model) connectionStatus() []segment {
	var out []segment
	switch {
	case m.streamOutage.err != nil:
		out = append(out, segment{fmt.Sprintf("not reachable since %s (%s): %s", m.streamOutage.since.Format(timeLayout), formatAge(m.now.Sub(m.streamOutage.since)), terminal.OneLine(m.streamOutage.err.Error())), bad})
	case m.sampleOutage.err != nil:
		out = append(out, segment{fmt.Sprintf("no metrics since %s: %s", m.sampleOutage.since.Format(timeLayout), terminal.OneLine(m.sampleOutage.err.Error())), bad})
	case m.cluster == nil:
		out = append(out, segment{"reading the catalog", caution})
	case m.paused:
	case m.shown != nil && m.shown.leaderless():
		out = append(out, segment{"stale", bad})
	case m.shown != nil && m.shown.Metrics.BehindSeconds > stats.StaleAge.Seconds():
		out = append(out, segment{"stale", caution})
	default:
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

func (s *Sample) stats() stats.Values { return s.Self.Stats }

// leader returns the leader's name and address. An unknown name is replaced by the address. Both are empty if there is
// no leader.
func (s *Sample) leader() (name, address string) {
	if !s.Metrics.NoLeader {
		address = s.stats().Text(stats.LeaderAddr)
	}
	if address == "" || s.Raft == nil {
		return address, address
	}
	i := slices.IndexFunc(s.Raft.Servers, func(p api.RaftPeer) bool { return p.Address == address })
	if i < 0 {
		return address, address
	}
	return s.Raft.Servers[i].Node, address
}

// leaderless reports whether the agent knows no leader. Its catalog then misses changes.
func (s *Sample) leaderless() bool {
	_, address := s.leader()
	return address == ""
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
	if n := len(s.FailedServers); n > 0 {
		out = append(out, segment{terminal.Count(n, "server") + " failed: " + terminal.OneLine(strings.Join(s.FailedServers, ", ")), bad})
	}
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
	if f.BehindEntries > 0 || f.BehindSeconds > stats.StaleAge.Seconds() {
		p.style = caution
	}
	return []segment{p}
}

// caller names the program that asks the most of the agent, if there is a heavy one.
func (s *Sample) caller() []segment {
	heaviest := s.stats().Text(stats.Caller(1))
	if heaviest == "" {
		return nil
	}

	p := segment{"heaviest caller: " + terminal.OneLine(heaviest), normal}
	if refused, _ := s.stats().Int(stats.CallersRefused); refused > 0 {
		p.style = caution
	}
	return []segment{p}
}

// namedNodes is how many failing nodes the header names.
const namedNodes = 3

// failingNodes names the nodes with the most critical instances, which may be their common cause.
func (m *Model) failingNodes() []segment {
	if m.cluster == nil {
		return nil
	}
	var out []segment
	nodes := m.cluster.failingNodes()
	for i, n := range nodes {
		if i == namedNodes {
			return append(out, segment{terminal.Count(len(nodes)-i, "more node"), bad})
		}
		out = append(out, segment{fmt.Sprintf("node %s: %d of %d critical", terminal.OneLine(n.name), n.count[critical], len(n.instances)), bad})
	}
	return out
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

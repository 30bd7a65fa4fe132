package services

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/catalog/api"
	"muster/cmd/internal/tools/hostdns"
)

// forwarded reports whether the question's own name goes to the recursors.
func forwarded(e *api.Explanation) bool { return e.Forwarding != nil && len(e.Names) == 0 }

// hasAnswer reports whether the agent has a record for the question, of its own or from a recursor.
func hasAnswer(e *api.Explanation) bool {
	return len(e.Answer) > 0 || forwarded(e) && slices.ContainsFunc(e.Forwarding.Cached, func(c api.CachedAnswer) bool { return len(c.Answer) > 0 })
}

// bareAliasRows says that the answer ends in an alias which the agent cannot follow.
func bareAliasRows(e *api.Explanation) [][]string {
	if e.NoRecursorFor == "" {
		return nil
	}

	return [][]string{
		{"No address:", "this agent has no recursor for " + e.NoRecursorFor + ", and no other server is in /etc/resolv.conf"},
		{"", "It answers only with the alias. Programs that ask it directly or through dnsmasq find nothing"},
		{"Remedy:", hostdns.RecursorsRemedy},
	}
}

// forwardingRows says which rule applies to a name outside the zones, how its recursors are, and what is cached.
func forwardingRows(f *api.ExplainedForwarding) [][]string {
	if f.Withheld != "" {
		return [][]string{{"Forwarded:", f.Name}, {"Not shown:", "the rule, the recursors and the cache, because " + f.Withheld}}
	}
	rule := "all other names"
	switch {
	case f.OfHost:
		rule = "the target of an alias has no recursor, so the host's name servers get it"
	case f.Domain != ".":
		rule = "names in " + f.Domain + " (dns_config.recursor_domains)"
	}
	if len(f.Recursors) > 1 {
		rule += "; the order is " + f.Strategy
	}
	rows := [][]string{{"Forwarded:", f.Name}, {"Rule:", rule}}
	for _, r := range f.Recursors {
		rows = append(rows, []string{"Recursor:", recursorText(r)})
	}
	for _, why := range f.Missing {
		rows = append(rows, []string{"Missing:", why})
	}
	if len(f.Cached) == 0 {
		rows = append(rows, []string{"Cached:", "nothing; muster why does not ask the recursors"})
	}
	for _, c := range f.Cached {
		rows = append(rows, []string{"Cached:", cachedText(c)})
		for _, record := range c.Answer {
			rows = append(rows, []string{"", record})
		}
	}
	if f.OfHost {
		rows = append(rows, hostServerRows()...)
	}
	return rows
}

// hostServerRows says when an alias lacks addresses. The cache cannot show that, because a reply from /etc/hosts, such as
// Debian's 127.0.1.1, has no TTL.
func hostServerRows() [][]string {
	return [][]string{
		{"Left out:", "all addresses, if these servers fail, do not know the name, or take over 0.5 s"},
		{"", "a loopback address, unless the caller is on loopback too"},
	}
}

func recursorText(r api.ExplainedRecursor) string {
	text := r.Address
	if r.Source != "" {
		text += " (from " + r.Source + ")"
	}
	switch {
	case r.DownSince != nil:
		return text + ", down since " + r.DownSince.UTC().Format(time.RFC3339)
	case r.RTT != "":
		return text + ", answers in " + r.RTT
	}
	return text + ", no answer yet"
}

func cachedText(c api.CachedAnswer) string {
	text := c.Rcode
	switch {
	case c.DO && c.CD:
		text += " for queries with DO and CD"
	case c.DO:
		text += " for queries with DO"
	case c.CD:
		text += " for queries with CD"
	}
	if c.Error != "" {
		return text + ": " + c.Error
	}
	text += " from " + c.From
	if c.Failover {
		text += " in place of the first recursor"
	}
	if c.Expired {
		return fmt.Sprintf("%s, expired %s ago; used only while the recursors fail", text, strings.TrimPrefix(c.Left, "-"))
	}
	return text + ", expires in " + c.Left
}

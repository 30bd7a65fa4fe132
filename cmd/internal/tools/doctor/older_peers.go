package doctor

import (
	"strings"

	"muster/catalog/stats"
	"muster/consensus/gossip"
)

// olderTexts has the parts of texts by which older agents, which send no codes, show the kind of an error. The first
// match counts. These are the words of released agents, so they do not follow a later change of an error's text.
var olderTexts = []struct {
	part string
	code stats.Code
}{
	{"is of datacenter", stats.OtherDatacenter},
	{"name or id is taken", stats.NameTaken},
	{"the certificate is not that of", stats.OtherServerName},
	{"TLS handshake: EOF", stats.HandshakeCutOff},
	{"TLS handshake: read", stats.HandshakeCutOff},
	{"TLS handshake: context deadline exceeded", stats.HandshakeHangs},
	{"dial tcp", stats.Unreachable},
	{"connection reset", stats.CutOff},
	{"EOF", stats.CutOff},
}

// withCode gives the error of an older agent the code that a newer one sends.
func withCode(p stats.Problem) stats.Problem {
	if p.Text != "" && p.Code == "" {
		p.Code = codeByText(p.Text)
	}
	return p
}

// withPathCode is withCode for the error of a feed. 0.3.0 sends codes, but has none for a dial that fails or hangs.
// 0.5.0 has none for a refused token.
func withPathCode(p stats.Problem) stats.Problem {
	if p.Code == stats.Other && strings.Contains(p.Text, "403 Forbidden") {
		p.Code = stats.TokenRefused
	}
	if p.Code == stats.Other && strings.Contains(p.Text, "connect to server") {
		p.Code = ""
	}
	return withCode(p)
}

func codeByText(text string) stats.Code {
	if why := gossip.MismatchIn(text); why != "" {
		return stats.Code(why)
	}

	for _, t := range olderTexts {
		if strings.Contains(text, t.part) {
			return t.code
		}
	}
	return stats.Other
}

// feedNeedsToken is [stats.FeedNeedsToken]. Agents up to 0.5.0 do not report it, but one without TLS has no certificate.
func feedNeedsToken(info stats.Values) bool {
	if info.Text(stats.FeedNeedsToken) != "" {
		return info.Flag(stats.FeedNeedsToken)
	}

	isClient := info.Text(stats.FeedConnected) != ""
	return isClient && !info.Has(stats.TLSGroup)
}

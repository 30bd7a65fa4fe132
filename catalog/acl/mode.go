package acl

import "strings"

// Mode is how an agent enforces ACLs. The zero value is off.
type Mode struct {
	Enabled     bool
	DefaultDeny bool
	ReportOnly  bool
}

const (
	modeOff    = "off"
	modeReport = "+report"
)

// Mode returns the mode that the configuration sets.
func (c Config) Mode() Mode {
	if !c.Enabled {
		return Mode{}
	}
	return Mode{Enabled: true, DefaultDeny: c.Fallback() == Deny, ReportOnly: c.ReportOnly}
}

// String returns the text that agents exchange: off, allow, deny, allow+report or deny+report.
func (m Mode) String() string {
	if !m.Enabled {
		return modeOff
	}
	text := policyAllow
	if m.DefaultDeny {
		text = policyDeny
	}
	if m.ReportOnly {
		text += modeReport
	}
	return text
}

// ParseMode is the inverse of String. The empty text of older versions is off. An unknown text is deny.
func ParseMode(text string) Mode {
	if text == "" || text == modeOff {
		return Mode{}
	}
	policy, report := strings.CutSuffix(text, modeReport)
	return Mode{Enabled: true, DefaultDeny: policy != policyAllow, ReportOnly: report}
}

// Config returns the default configuration with this mode.
func (m Mode) Config() Config {
	c := DefaultConfig()
	c.Enabled, c.ReportOnly = m.Enabled, m.ReportOnly
	if m.DefaultDeny {
		c.DefaultPolicy = policyDeny
	}
	return c
}

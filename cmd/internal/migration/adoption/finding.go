package adoption

import "fmt"

// Finding is something that would be worse under muster than it is under Consul.
type Finding struct {
	// Subject is the name by which an operator accepts the finding, such as "recursors" or "check/disk". It is empty if
	// the agent cannot take over at all.
	Subject string
	Text    string // a sentence without a full stop, which ends in the remedy if there is one
}

// Found returns a finding with a formatted text.
func Found(subject, format string, args ...any) Finding {
	return Finding{Subject: subject, Text: fmt.Sprintf(format, args...)}
}

// AboutService returns the subject of findings about a service.
func AboutService(id string) string { return "service/" + id }

// AboutCheck returns the subject of findings about a check.
func AboutCheck(id string) string { return "check/" + id }

// AboutScripts is the subject of the warning that a rehearsal has not run the script checks.
const AboutScripts = "scripts"

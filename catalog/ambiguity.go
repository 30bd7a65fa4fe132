package catalog

import (
	"cmp"
	"fmt"
)

// Ambiguity is input that has two meanings, each of which would harm somebody who has meant the other.
//
// One rule covers all such input. `muster validate` refuses it, and so does a reload that brings it for the first time,
// because the author is then there to read the error. Nobody is there at a boot or an upgrade, where a refusal would take
// working names out of DNS. So a start accepts the input with a fixed meaning, and logs that.
type Ambiguity struct {
	// Problem shows both ways to write the input.
	Problem
	// Subject identifies the input within an agent, whatever its place in the files.
	Subject string
	// Meaning says what an agent does that accepts the input.
	Meaning string
}

// Warning returns the message for input that is accepted.
func (a Ambiguity) Warning() Problem {
	return Problem{Field: a.Field, Message: a.Message + ". Until then, " + a.Meaning}
}

// AmbiguousRules returns the tag rules that follow a primary, and do not say whether there is only one.
//
// Without single_primary, a former primary gets its name back, and takes writes. With it, equal nodes such as Galera's
// lose their name at the first failover. Their checks give the same replies, so only the user knows.
// Only files can have such a rule; see [CheckDefinition.WhyOnlyInFiles].
func (d *ServiceDefinition) AmbiguousRules() (found []Ambiguity) {
	for n, rule := range d.TagRules {
		if !rule.MayNeedSinglePrimary() {
			continue
		}

		message := "muster cannot tell whether this database has only one primary. If so, " + SinglePrimaryAdvice
		found = append(found, Ambiguity{
			Problem: Problem{Field: fmt.Sprintf("tag_rules[%d].exclusive", n), Message: message},
			Subject: "rule " + TagCheckID(cmp.Or(d.ID, d.Name), Fold(rule.Tag)),
			Meaning: "a former primary with old data can get the tag back",
		})
	}
	return found
}

// AmbiguousTLS reports a tcp or grpc check that names a certificate, but does not turn TLS on. To imply TLS would fail a
// healthy target that has none, and without TLS an expired certificate goes unnoticed.
//
// tls_skip_verify alone does not count. It asks for no verification, and files for Consul often have it in every check.
func (d *CheckDefinition) AmbiguousTLS() []Ambiguity {
	key := d.missingTLSSwitch()
	if key == "" || !d.namesCertificate() {
		return nil
	}

	message := fmt.Sprintf(`the check has tls_ keys, but does not turn TLS on; add "%s": true, or remove those keys`, key)
	return []Ambiguity{{
		Problem: Problem{Field: d.Type(), Message: message},
		Subject: fmt.Sprintf("check of %q at %s", d.ServiceID, d.Address()),
		Meaning: "the check connects without TLS",
	}}
}

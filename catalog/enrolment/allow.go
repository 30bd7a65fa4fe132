package enrolment

import (
	"fmt"
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/acl"
)

// policyPrefix and the ID make up the name with which a host's policy is created.
const policyPrefix = "host-"

// IsPolicyOf reports whether a policy of a host's token is the one that the host got when it enrolled. An operator may
// have changed its name or its description.
func IsPolicyOf(node string, p acl.Policy) bool {
	h := Host{Node: node}
	return p.Name == policyPrefix+p.ID || catalog.EqualFold(p.Description, h.Description())
}

// AllowServices returns a host's rules with a line more for each service that they do not let it register yet. It keeps
// the rest of the text as it is, with an operator's own rules and comments. The names must be valid.
func AllowServices(rules string, services []string) (string, error) {
	for _, name := range services {
		allowed, err := mayRegister(rules, name)
		if err != nil {
			return "", err
		}
		if allowed {
			continue
		}

		if !strings.HasSuffix(rules, "\n") {
			rules += "\n"
		}
		rule := fmt.Sprintf("service %q { policy = \"write\" }", name)
		rules += rule + "\n"

		allowed, err = mayRegister(rules, name)
		if err != nil {
			return "", fmt.Errorf("the rule %s cannot be appended, probably because the rules are JSON", rule)
		}
		if !allowed {
			return "", fmt.Errorf("one of the rules denies the service %q", name)
		}
	}

	// An invitation for the host's name inherits the list, and could not be created any more.
	if names := ServicesIn(acl.Policy{Rules: rules}); len(slices.Compact(slices.Sorted(slices.Values(names)))) > MaxServices {
		return "", fmt.Errorf("the rules would name more than %d services", MaxServices)
	}
	return rules, nil
}

func mayRegister(text, service string) (bool, error) {
	rules, err := acl.ParseRules(text)
	if err != nil {
		return false, err
	}
	return acl.Compile(acl.Deny, rules).Decide(acl.Service, service).Allows(acl.Write), nil
}

package login

import (
	"fmt"
	"slices"

	"muster/catalog/acl"
	"muster/catalog/httpapi/filter"
)

// CheckSelector returns an error if a selector cannot be evaluated for a method's claims.
func CheckSelector(cfg *acl.JWTConfig, selector string) error {
	if _, err := filter.New(selector, cfg.SampleClaims); err != nil {
		return fmt.Errorf("invalid Selector: %w", err)
	}
	return nil
}

// Matching removes the rules whose selectors do not match the claims. One that fails to evaluate does not match.
func Matching(cfg *acl.JWTConfig, rules []*acl.BindingRule, claims acl.Claims) []*acl.BindingRule {
	return slices.DeleteFunc(rules, func(rule *acl.BindingRule) bool {
		selector, err := filter.New(rule.Selector, cfg.SampleClaims)
		if err != nil {
			return true
		}
		matches, _ := selector.Only([]acl.Claims{claims}) // empty after an error
		return len(matches) == 0
	})
}

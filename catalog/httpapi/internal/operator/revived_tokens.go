package operator

import (
	"fmt"
	"slices"
	"time"

	"muster/catalog/acl"
)

// maxListedTokens keeps the warnings of a restore within what clients read.
const maxListedTokens = 5000

// revivedTokens names the tokens that work again after a restore, each with the command that deletes it. Management
// tokens come first.
//
// A cluster that had no tokens cannot have deleted any. It is new, and the snapshot is meant to give it all of them.
func revivedTokens(before, after acl.Tables, datacenter string, now time.Time) []string {
	if !hasTokens(before) {
		return nil
	}

	var managers, others []string
	for t := range after.Tokens(acl.TokenFilter{}) {
		_, existed := before.Token(t.AccessorID)
		if existed || t.Expired(now) || t.Copied { // the primary datacenter deletes its copies again
			continue
		}

		deletion := fmt.Sprintf("muster acl token delete -datacenter %s -accessor-id %s", datacenter, t.AccessorID)
		if slices.ContainsFunc(t.Policies, func(l acl.Link) bool { return l.ID == acl.GlobalManagementID }) {
			managers = append(managers, fmt.Sprintf("the restore has brought back the management token %.80q. To delete it, run: %s", t.Description, deletion))
		} else {
			others = append(others, fmt.Sprintf("the restore has brought back the token %.80q. To delete it, run: %s", t.Description, deletion))
		}
	}

	lines := slices.Concat(managers, others)
	if rest := len(lines) - maxListedTokens; rest > 0 {
		return append(lines[:maxListedTokens], fmt.Sprintf("the restore has brought back %d more tokens. To find them, run: muster acl token list", rest))
	}
	return lines
}

// hasTokens reports whether there is any token besides the anonymous one.
func hasTokens(t acl.Tables) bool {
	for token := range t.Tokens(acl.TokenFilter{}) {
		if token.AccessorID != acl.AnonymousID {
			return true
		}
	}
	return false
}

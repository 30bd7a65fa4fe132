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

		if slices.ContainsFunc(t.Policies, func(l acl.Link) bool { return l.ID == acl.GlobalManagementID }) {
			managers = append(managers, describeRevived("management token", t, datacenter))
		} else {
			others = append(others, describeRevived("token", t, datacenter))
		}
	}

	lines := slices.Concat(managers, others)
	if rest := len(lines) - maxListedTokens; rest > 0 {
		more := fmt.Sprintf("the restore has brought back %d more tokens. To find them, run: muster acl token list", rest)
		return append(lines[:maxListedTokens], more)
	}
	return lines
}

func describeRevived(kind string, t acl.Token, datacenter string) string {
	deletion := fmt.Sprintf("muster acl token delete -datacenter %s -accessor-id %s", datacenter, t.AccessorID)
	return fmt.Sprintf("the restore has brought back the %s %.80q. To delete it, run: %s", kind, t.Description, deletion)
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

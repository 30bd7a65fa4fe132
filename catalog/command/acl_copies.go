package command

import (
	"muster/catalog"
	"muster/catalog/acl"
)

// CopyACL names the primary datacenter, and changes the copies of its tokens, policies and roles. It applies whole or
// not at all, and requires level 5. The leader commits it, and accepts it from no other agent.
type CopyACL struct {
	// Source must have the version after the stored one. So rows from a former primary cannot arrive late.
	Source  catalog.ACLSource
	Changes []acl.Change `json:",omitempty"`
	// Adopt lets the changes replace this datacenter's own rows.
	Adopt bool `json:",omitempty"`
}

// StartCopying returns the command with which a new datacenter becomes the secondary of another.
func StartCopying(primary string) *CopyACL {
	return &CopyACL{Source: catalog.ACLSource{Version: 1, Primary: catalog.Fold(primary)}, Changes: []acl.Change{acl.AdoptAnonymous()}, Adopt: true}
}

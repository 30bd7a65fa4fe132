package state

import (
	"encoding/json"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
)

func aclSourceRow() descriptor {
	return &singleDescriptor[catalog.ACLSource]{
		rowType: rowType[catalog.ACLSource]{kind: recordACLSource, name: "ACL source"},
		get:     func(t *tables) *catalog.ACLSource { return t.aclSource },
		set:     func(t *tables, row *catalog.ACLSource) { t.aclSource = row },
	}
}

func watchACLSource() watchKey { return watchResource("acl-source") }

// applyCopyACL sends its changes to followers as ordinary ones, which every release with ACLs understands.
func applyCopyACL(t *tx, c *command.CopyACL) (command.Result, error) {
	if err := command.RequireLevel(c, t.level); err != nil {
		return command.Result{}, err
	}
	if c.Source.Version != t.aclSource.Next().Version {
		return command.Result{}, catalog.Errorf(catalog.Conflict, "the primary datacenter or the copies have just changed; try again")
	}
	trial := t.acl
	for _, change := range c.Changes {
		if exists, copied := trial.Target(change); exists && !copied && !c.Adopt {
			return command.Result{}, catalog.Errorf(catalog.Conflict, "a copy would replace a row of this datacenter")
		}
		var err error
		if trial, err = trial.Apply(t.index, change); err != nil {
			return command.Result{}, wrapACLError(err)
		}
	}
	for _, change := range c.Changes {
		_, _ = applyChangeACL(t, &command.ChangeACL{Change: change, Checked: true}) // the trial has passed
	}
	source := c.Source
	source.HadPrimary = t.aclSource.EverCopied()
	t.aclSource = &source
	t.notify(watchACLSource())
	return command.Result{OK: true}, nil
}

// protectCopy refuses an ordinary update of a copy. It would make the row this datacenter's own, which no revocation in
// the primary reaches. A deleted copy only comes back.
func (t *tables) protectCopy(c acl.Change) error {
	if _, copied := t.acl.Target(c); copied && c.Update && t.aclSource != nil && t.aclSource.Primary != "" {
		return catalog.Errorf(catalog.Conflict, "the row is a copy: change it in the primary datacenter %s", t.aclSource.Primary)
	}
	return nil
}

// writeAsCopy writes a persisted row as a copy if it is one now, and reports whether it did. A row from before its
// adoption would otherwise return as an own one, which no revocation in the primary reaches.
func (c *carrier) writeAsCopy(k recordKind, body []byte) bool {
	var (
		row    any
		change acl.Change
		mark   *bool
	)
	switch k {
	case recordToken:
		change.SetToken = new(acl.Token)
		row, mark = change.SetToken, &change.SetToken.Copied
	case recordPolicy:
		change.SetPolicy = new(acl.Policy)
		row, mark = change.SetPolicy, &change.SetPolicy.Copied
	case recordRole:
		change.SetRole = new(acl.Role)
		row, mark = change.SetRole, &change.SetRole.Copied
	default:
		return false
	}
	if json.Unmarshal(body, row) != nil { // readPersisted reports it
		return false
	}
	if _, *mark = tablesOf(c.now).acl.Target(change); *mark {
		c.out.record(k, row)
	}
	return *mark
}

// keepOwnACL records that a cluster which could have ACLs before an upgrade copies nothing. Only an operator changes that.
func (t *tx) keepOwnACL(newLevel int) {
	if t.level >= catalog.LevelACL && t.level < catalog.LevelACLCopies && newLevel >= catalog.LevelACLCopies {
		t.aclSource = new(t.aclSource.Next())
	}
}

// ACLSource returns where this datacenter's copies of tokens come from. It is nil if that is not decided, and on client
// agents.
func (s *Snapshot) ACLSource() *catalog.ACLSource { return scalarsOf(s).aclSource }

// ACLSourceChanged returns a channel that closes when the result of ACLSource may have changed.
func (s *Snapshot) ACLSourceChanged() <-chan struct{} { return s.watch(watchACLSource()) }

// GlobalACL returns the rows for secondary datacenters that differ from an earlier version. The tokens and policies of
// enrolled hosts are not among them: a host that may register services here must not do so elsewhere.
func (s *Snapshot) GlobalACL(earlier acl.Tables) acl.Delta {
	var ofHosts map[string]bool
	return scalarsOf(s).acl.DeltaFrom(earlier, func(id string) bool {
		if ofHosts == nil {
			ofHosts = map[string]bool{}
			for h := range tablesOf(s).hosts.all() {
				ofHosts[h.Token], ofHosts[h.Policy] = true, true
			}
		}
		return ofHosts[id]
	})
}

package catalog

import (
	"encoding/json"
	"fmt"

	"muster/catalog/acl"
)

// Record kinds for ACLs.
const (
	recordToken     recordKind = 61
	recordPolicy    recordKind = 62
	recordRole      recordKind = 63
	recordBootstrap recordKind = 64
)

// persistACL writes tokens, policies and roles, with secrets or with their hashes. Older releases cannot read these
// records, so none is written before the first ACL change, which requires [catalog.LevelACL].
func (s *Snapshot) persistACL(p *persister, secrets bool) {
	if s.ACLIndex() == 0 {
		return
	}
	for row := range s.acl.TokenRows() {
		if !secrets {
			redacted := row.Redact()
			row = &redacted
		}
		p.record(recordToken, row)
	}
	for row := range s.acl.PolicyRows() {
		p.record(recordPolicy, row)
	}
	for row := range s.acl.RoleRows() {
		p.record(recordRole, row)
	}
	p.record(recordBootstrap, s.acl.Bootstrapped())
}

// aclRows holds decoded ACL records.
type aclRows struct {
	tokens       []*acl.Token
	policies     []*acl.Policy
	roles        []*acl.Role
	bootstrapped uint64
}

// add decodes an ACL record. Any other kind is an error.
func (p *aclRows) add(k recordKind, body []byte) error {
	switch k {
	case recordToken:
		return addJSON(&p.tokens, body)
	case recordPolicy:
		return addJSON(&p.policies, body)
	case recordRole:
		return addJSON(&p.roles, body)
	case recordBootstrap:
		return json.Unmarshal(body, &p.bootstrapped)
	}
	return fmt.Errorf("unknown kind %d", k)
}

// loadACL builds the ACL tables from decoded chunks.
func loadACL(chunks []*decodeChunk) acl.Tables {
	var all aclRows
	for _, p := range chunks {
		all.tokens = append(all.tokens, p.rows.acl.tokens...)
		all.policies = append(all.policies, p.rows.acl.policies...)
		all.roles = append(all.roles, p.rows.acl.roles...)
		all.bootstrapped = max(all.bootstrapped, p.rows.acl.bootstrapped)
	}
	return acl.Load(all.bootstrapped, all.tokens, all.policies, all.roles)
}

// aclRecordName returns the display name of an ACL record kind, or "" for other kinds.
func aclRecordName(k recordKind) string {
	switch k {
	case recordToken:
		return "ACL tokens"
	case recordPolicy:
		return "ACL policies"
	case recordRole:
		return "ACL roles"
	case recordBootstrap:
		return "ACL bootstrap"
	}
	return ""
}

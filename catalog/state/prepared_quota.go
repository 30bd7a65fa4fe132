package state

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	"muster/catalog"
	"muster/catalog/acl"
)

// Every agent holds all prepared queries, and creating one without a name needs no permission. So each token has a
// quota.
//
// A query's ID says whose quota it uses, because rows have no such field and servers of all releases must store the
// same rows. The ID is a version 8 UUID whose last eight digits hash the accessor ID. All other queries share one
// quota.
const (
	queryQuota    = 1 << 20 // bytes
	queryOverhead = 256     // bytes that a query costs besides its strings
	smallQuery    = 4 << 10 // a query in the shared quota may always grow to this size

	uuidVersionAt = 14
	queryOwnerAt  = 28
)

// QueryID derives the ID of a token's new query from a random UUID. Without an accessor ID it returns that UUID.
func QueryID(random, accessorID string) string {
	if !catalog.IsUUID(accessorID) {
		return random
	}
	return random[:uuidVersionAt] + "8" + random[uuidVersionAt+1:queryOwnerAt] + queryOwnerOf(accessorID)
}

func queryOwnerOf(accessorID string) string {
	sum := sha256.Sum256([]byte(accessorID))
	return hex.EncodeToString(sum[:4])
}

// queryOwner returns whose quota a query uses, or "" for the shared quota.
func queryOwner(q *catalog.PreparedQuery) string {
	if len(q.ID) <= queryOwnerAt || q.ID[uuidVersionAt] != '8' {
		return ""
	}
	return catalog.Fold(q.ID[queryOwnerAt:])
}

// queryCost estimates a query's memory in bytes. It is the same on servers and clients.
func queryCost(q *catalog.PreparedQuery) int {
	const perText = 16
	s := &q.Service
	n := queryOverhead + len(q.Name) + len(q.Session) + len(q.TTL) + len(s.Service) + len(s.Near)
	if q.Template != nil {
		n += len(q.Template.Regexp)
	}
	for _, list := range [][]string{s.IgnoreCheckIDs, s.Tags, s.Failover.Datacenters} {
		for _, text := range list {
			n += perText + len(text)
		}
	}
	for _, meta := range []map[string]string{s.NodeMeta, s.ServiceMeta} {
		for key, value := range meta {
			n += 2*perText + len(key) + len(value)
		}
	}
	for _, target := range s.Failover.Targets {
		n += 2*perText + len(target.Datacenter) + len(target.Service)
	}
	return n
}

// queryQuota returns an error if a new or larger query exceeds the caller's quota. Operators have no quota, and with a
// default policy of allow everyone is an operator.
func (p authorizer) queryQuota(q *catalog.PreparedQuery) error {
	noOperator := p.write(acl.Operator, "")
	old, owner, used := p.query(q.ID), queryOwner(q), queryCost(q)
	switch {
	case noOperator == nil, old != nil && (used <= queryCost(old) || owner == "" && used <= smallQuery):
		return nil
	case old == nil && owner != "" && owner != queryOwnerOf(p.AccessorID):
		return fmt.Errorf("%w; the ID of the query was made for another token", noOperator)
	case old == nil && p.AccessorID == acl.AnonymousID:
		if err := p.write(acl.Query, q.Name); err != nil {
			return err
		}
	}
	for other := range p.queries.rows(byID, nil) {
		if other != old && queryOwner(other) == owner {
			used += queryCost(other)
		}
	}
	if used > queryQuota {
		return fmt.Errorf("%w; without it, the prepared queries of a token may take %d bytes, and these would take %d", noOperator, queryQuota, used)
	}
	return nil
}

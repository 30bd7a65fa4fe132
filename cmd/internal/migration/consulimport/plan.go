// Package consulimport writes the rows of a Consul snapshot into muster, through the HTTP API.
//
// An import first compares every row with muster's, and then writes what is missing. It deletes no row of muster's own.
// So it can be repeated, and a second run completes one that was interrupted. It leaves alone what has another owner; see
// [consul.Owners].
package consulimport

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/pkg/parallel"
	"muster/catalog/source/consul"
	"muster/cmd/internal/migration/consuldata"
)

// Conns is the number of concurrent writes. Raft commits them together.
const Conns = 32

// Options adjusts an import.
type Options struct {
	Overwrite   bool // replace rows that differ
	WithoutACLs bool // leave out policies, roles and tokens
	TakeOver    bool // import only the external nodes of which a sync has left copies
}

// Outcome says what an import does with a row.
type Outcome string

// The outcomes. After Differs and Refused, muster lacks something that the operator may need.
const (
	Added    Outcome = "added"
	Replaced Outcome = "replaced"
	Same     Outcome = "same"
	Differs  Outcome = "differs"  // muster keeps its own version
	Refused  Outcome = "refused"  // muster cannot hold the row
	LeftOut  Outcome = "left out" // muster does not need the row
	Pending  Outcome = "pending"  // the import ended before it had a result for the row
)

// The kinds of rows.
const (
	policyKind = "policy"
	roleKind   = "role"
	methodKind = "auth-method"
	ruleKind   = "binding-rule"
	tokenKind  = "token"
	keyKind    = "key"
	nodeKind   = "node"
	queryKind  = "query"
)

// Kinds lists the kinds in the order of writing. Links need their targets, and data needs its protection first.
var Kinds = []string{policyKind, roleKind, methodKind, ruleKind, tokenKind, keyKind, nodeKind, queryKind}

// Row is one row of the snapshot with its outcome. It has no secrets.
type Row struct {
	Kind    string
	Name    string
	Outcome Outcome
	Reason  string `json:",omitempty"`

	write writeFunc // nil: nothing to write
	pair  *api.Pair // what the write of a key stores, with the ModifyIndex that it expects
}

type writeFunc func(context.Context) error

// Plan is an import before or after its writes.
type Plan struct {
	Rows  []Row
	Notes []string // what the operator should know besides

	muster *client.Client
	owners *consul.Owners
	opts   Options
}

// NewPlan compares a snapshot with muster. It changes nothing.
func NewPlan(ctx context.Context, muster *client.Client, snap *consuldata.Snapshot, opts Options) (*Plan, error) {
	owners, err := consul.ReadOwners(ctx, muster)
	if err != nil {
		return nil, err
	}
	p := &Plan{muster: muster, owners: owners, opts: opts, Rows: []Row{}, Notes: []string{}}
	switch {
	case owners.Hidden != nil:
		return nil, owners.Hidden
	case opts.TakeOver && owners.Syncing:
		return nil, errors.New("the sync still runs, so Consul owns its external nodes: first remove consul.address from the configuration of muster's servers, and reload them")
	case opts.TakeOver:
		return p, p.planNodes(ctx, snap)
	}
	for _, plan := range []func(context.Context, *consuldata.Snapshot) error{p.planACLs, p.planKeys, p.planNodes, p.planQueries} {
		if err := plan(ctx, snap); err != nil {
			return nil, err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(snap.Others)) {
		p.noteLeftOut(name, snap.Others[name], "muster has none")
	}
	return p, nil
}

func (p *Plan) noteLeftOut(what string, count int, why string) {
	if count > 0 {
		p.Notes = append(p.Notes, fmt.Sprintf("Left out: %s (%d): %s", what, count, why))
	}
}

// skip adds a row that is not written.
func (p *Plan) skip(kind, name string, outcome Outcome, reason string) {
	p.Rows = append(p.Rows, Row{Kind: kind, Name: name, Outcome: outcome, Reason: reason})
}

// add adds a row that muster lacks.
func (p *Plan) add(kind, name string, write writeFunc) {
	p.Rows = append(p.Rows, Row{Kind: kind, Name: name, Outcome: Added, write: write})
}

// replace adds a row of which muster has a version.
func (p *Plan) replace(kind, name string, same bool, write writeFunc) {
	p.Rows = append(p.Rows, p.replacement(kind, name, same, write))
}

func (p *Plan) replacement(kind, name string, same bool, write writeFunc) Row {
	switch {
	case same:
		return Row{Kind: kind, Name: name, Outcome: Same}
	case p.opts.Overwrite:
		return Row{Kind: kind, Name: name, Outcome: Replaced, write: write}
	}
	return Row{Kind: kind, Name: name, Outcome: Differs, Reason: "muster has another version; -overwrite replaces it"}
}

// Writes returns the number of rows that Apply writes.
func (p *Plan) Writes() (n int) {
	for i := range p.Rows {
		if p.Rows[i].write != nil {
			n++
		}
	}
	return n
}

// Complete reports whether muster has every row that outlasts Consul.
func (p *Plan) Complete() bool {
	return !slices.ContainsFunc(p.Rows, func(r Row) bool { return r.Outcome == Differs || r.Outcome == Refused || r.Outcome == Pending })
}

// errChanged is the result of a write whose condition failed.
var errChanged = errors.New("it changed in muster during the import, or the token may not read it")

// Apply writes the rows and updates their outcomes. It calls done, concurrently, after each write. A refused row does
// not stop it, but an agent that fails does.
func (p *Plan) Apply(ctx context.Context, done func()) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)

	for _, kind := range Kinds {
		groups := p.groupsToWrite(kind)
		parallel.For(len(groups), Conns, func(n int) {
			together, groupErr := p.writeTogether(ctx, groups[n])
			for _, r := range groups[n] {
				err := groupErr
				if err == nil && !together {
					err = r.writeAlone(ctx)
				}
				if err := r.fail(err); err != nil {
					stop(fmt.Errorf("%s %q: %w", r.Kind, r.Name, err))
				}
				done()
			}
		})
	}
	return context.Cause(ctx)
}

// groupsToWrite returns the rows of a kind that have a write. Only keys share a group.
func (p *Plan) groupsToWrite(kind string) [][]*Row {
	var rows []*Row
	for i := range p.Rows {
		if r := &p.Rows[i]; r.Kind == kind && r.write != nil {
			rows = append(rows, r)
		}
	}

	if kind == keyKind {
		return keyGroups(rows)
	}
	return slices.Collect(slices.Chunk(rows, 1))
}

// writeTogether writes a group of keys in one transaction. If it returns false and no error, each row must be written
// alone, so that only the rows at fault are left out.
func (p *Plan) writeTogether(ctx context.Context, rows []*Row) (bool, error) {
	if len(rows) == 1 || ctx.Err() != nil {
		return false, nil
	}
	return p.muster.SetKeys(ctx, pairsOf(rows), client.Write{CAS: true})
}

func (r *Row) writeAlone(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return r.write(ctx)
}

// fail records the error of a request, which may be nil. It returns an error that is not about this row.
func (r *Row) fail(err error) error {
	answer, answered := errors.AsType[*client.Error](err)
	switch {
	case err == nil:
	case errors.Is(err, errChanged):
		r.Outcome, r.Reason = Differs, err.Error()
	case answered && answer.Status/100 == 4 && answer.Status != http.StatusTooManyRequests:
		r.Outcome, r.Reason = Refused, answer.Message
	default:
		r.Outcome = Pending
		return err
	}
	return nil
}

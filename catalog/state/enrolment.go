package state

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/enrolment"
)

// hostsByNode indexes hosts by name. It includes the revoked ones.
const hostsByNode = 1

func hostsTable() descriptor {
	byKey := func(a, b *enrolment.Host) int { return strings.Compare(a.Key, b.Key) }
	return &tableDescriptor[enrolment.Host]{
		rowType: rowType[enrolment.Host]{
			kind: recordHost, name: "enrolled hosts",
			watches: func(h *enrolment.Host, touch func(watchKey)) {
				if h.Revoked {
					touch(watchTrust())
				}
			},
			writes: func(w *Writes) *[]Write[enrolment.Host] { return &w.Hosts },
		},
		field: func(t *tables) *table[enrolment.Host] { return &t.hosts },
		indexes: []index[enrolment.Host]{
			{order: byKey},
			{order: func(a, b *enrolment.Host) int { return cmp.Or(catalog.CompareFold(a.Node, b.Node), byKey(a, b)) }},
		},
	}
}

func invitationsTable() descriptor {
	return &tableDescriptor[enrolment.Invitation]{
		rowType: rowType[enrolment.Invitation]{
			kind: recordInvitation, name: "invitations",
			writes: func(w *Writes) *[]Write[enrolment.Invitation] { return &w.Invitations },
		},
		field:   func(t *tables) *table[enrolment.Invitation] { return &t.invitations },
		indexes: []index[enrolment.Invitation]{{order: func(a, b *enrolment.Invitation) int { return strings.Compare(a.ID, b.ID) }}},
	}
}

func trustRow() descriptor {
	return &singleDescriptor[enrolment.Trust]{
		rowType: rowType[enrolment.Trust]{kind: recordTrust, name: "keys of the CA"},
		get:     func(t *tables) *enrolment.Trust { return t.trust },
		set:     func(t *tables, row *enrolment.Trust) { t.trust = row },
	}
}

func watchTrust() watchKey { return watchResource("trust") }

func applyChangeEnrolment(t *tx, c *command.ChangeEnrolment) (command.Result, error) {
	err := command.RequireLevel(c, t.level)
	switch {
	case err != nil:
	case c.SetTrust != nil:
		err = t.setTrust(c.SetTrust)
	case c.Invite != nil:
		err = t.invite(c.Invite)
	case c.RevokeInvitation != "":
		err = t.revokeInvitation(c.RevokeInvitation)
	case c.Admit != nil:
		err = t.admit(c.Admit)
	case c.EndHosts != nil:
		t.endHosts(c.EndHosts)
	case len(c.ForgetHosts) > 0:
		t.forgetHosts(c.ForgetHosts)
	case c.SetLink != nil:
		err = t.setLink(c.SetLink)
	case c.AdmitDatacenter != nil:
		err = t.admitDatacenter(c.AdmitDatacenter)
	default:
		err = t.revokeName(c.RevokeHost)
	}
	return command.Result{OK: err == nil}, err
}

func (t *tx) setTrust(next *enrolment.Trust) error {
	if t.trust == nil && next.Generation != 1 || t.trust != nil && next.Generation != t.trust.Generation+1 {
		return catalog.Errorf(catalog.Conflict, "the cluster's CA has just changed; look at it and try again")
	}
	stored := *next
	if t.trust != nil { // these may have changed since the leader read them
		stored.Links, stored.Forgotten = t.trust.Links, t.trust.Forgotten
	}
	t.trust = &stored
	t.notify(watchTrust())
	return nil
}

// invite stores an invitation, and deletes those that expired long ago. If the table is still full, the oldest that is
// not open goes too. Otherwise a fleet with one invitation for each host could add only a thousand hosts a week.
func (t *tx) invite(i *enrolment.Invitation) error {
	if t.invitation(i.ID) != nil {
		return catalog.Errorf(catalog.Conflict, "the invitation %s exists already", i.ID)
	}

	var old, closed []*enrolment.Invitation
	for other := range t.invitations.all() {
		switch {
		case i.Created.Sub(other.Expires) > enrolment.KeepExpired:
			old = append(old, other)
		case other.State(i.Created) != enrolment.StateOpen:
			closed = append(closed, other)
		}
	}

	switch {
	case t.invitations.len()-len(old) < enrolment.MaxInvitations:
	case t.level < catalog.LevelInvitationRoom:
		return catalog.Errorf(catalog.TooLarge, "there are %d invitations, which is the limit; each is deleted a week after it expires", enrolment.MaxInvitations)
	case len(closed) == 0:
		return catalog.Errorf(catalog.TooLarge,
			"%d invitations are open, which is the limit: end one with `muster invite revoke ID`", enrolment.MaxInvitations)
	default:
		oldest := slices.MinFunc(closed, func(a, b *enrolment.Invitation) int { return a.Created.Compare(b.Created) })
		old = append(old, oldest)
	}

	for _, other := range old {
		remove(t, &t.invitations, other)
	}
	put(t, &t.invitations, i)

	return nil
}

func (t *tx) revokeInvitation(id string) error {
	old := t.invitation(id)
	if old == nil {
		return catalog.Errorf(catalog.NotFound, "no invitation has the ID %.40q", id)
	}
	revoked := *old
	revoked.Revoked = true
	put(t, &t.invitations, &revoked)
	return nil
}

// admit enrolls a host. Only the first host of a cluster needs no invitation.
func (t *tx) admit(a *enrolment.Admission) error {
	h := a.Host
	invitation := t.invitation(h.Invitation)
	if invitation != nil || t.hosts.len() > 0 {
		if err := t.mayEnroll(&h, invitation); err != nil {
			return err
		}
	}
	changes := []acl.Change{{SetPolicy: &a.Policy}, {SetToken: &a.Token}}
	trial := t.acl
	for _, change := range changes {
		var err error
		if trial, err = trial.Apply(t.index, change); err != nil {
			return wrapACLError(err)
		}
	}
	if former := t.hostNamed(h.Node); former != nil {
		t.revokeHost(former)
	}
	for _, change := range changes {
		_, _ = applyChangeACL(t, &command.ChangeACL{Change: change}) // the trial has passed
	}
	if invitation != nil {
		used := *invitation
		used.Uses++
		put(t, &t.invitations, &used)
		h.RevokeAfter = invitation.RevokeAfter
	}
	h.Marked = h.Role == enrolment.Client && t.level >= catalog.LevelHosts
	put(t, &t.hosts, &h)
	return nil
}

func (t *tables) mayEnroll(h *enrolment.Host, invitation *enrolment.Invitation) error {
	if invitation == nil {
		return catalog.Errorf(catalog.Denied, "the invitation is not known")
	}
	if err := invitation.Admits(h); err != nil {
		return err
	}
	if h.Former != "" {
		if err := t.host(h.Former).ReturnsAs(h); err != nil {
			return err
		}
	}
	releasesName := invitation.Node != "" && h.Former == ""
	switch holder := t.hostNamed(h.Node); {
	case t.host(h.Key) != nil:
		return catalog.Errorf(catalog.Denied, "this key has enrolled before")
	case holder != nil && holder.Role == enrolment.Server && h.Role != enrolment.Server:
		return enrolment.ErrNameOfServer(holder.Node)
	case h.Adopted && holder == nil && t.level >= catalog.LevelHosts:
	case !releasesName && (t.reservesName(h.Node) || holder != nil):
		return catalog.Errorf(catalog.Conflict, "the cluster has a node called %[1]s: choose another name with -node, or release this one with `muster invite create -role %[2]s -node %[1]s`", h.Node, h.Role)
	}
	return nil
}

// MayEnroll returns the error with which the admission of a host would fail. It keeps refused attempts out of the log.
func (s *Snapshot) MayEnroll(h *enrolment.Host) error {
	return tablesOf(s).mayEnroll(h, tablesOf(s).invitation(h.Invitation))
}

// revokeName revokes the holder of a name, and bars the return of all hosts that have lapsed with it.
func (t *tx) revokeName(node string) error {
	hosts := t.revocable(node)
	if len(hosts) == 0 {
		return catalog.Errorf(catalog.NotFound, "no enrolled host is called %.80q", node)
	}
	for _, h := range hosts {
		barred := *h
		barred.Lapsed = false
		t.revokeHost(&barred)
	}
	return nil
}

func (t *tables) revocable(node string) []*enrolment.Host {
	return slices.DeleteFunc(slices.Collect(t.hostsNamed(node)), func(h *enrolment.Host) bool { return h.Revoked && !h.Lapsed })
}

// Revocable reports whether a host has a name, or may return with it.
func (s *Snapshot) Revocable(node string) bool { return len(tablesOf(s).revocable(node)) > 0 }

// revokeHost marks a host as revoked, and deletes its token and policy. The row keeps the policy's service limit.
func (t *tx) revokeHost(h *enrolment.Host) {
	revoked := *h
	revoked.Revoked = true
	if h.Role == enrolment.Server && t.level >= catalog.LevelRevocationOrder {
		revoked.RevokeIndex = t.index
	}

	if policy, exists := t.acl.Policy(h.Policy); exists && t.level >= catalog.LevelHosts {
		revoked.Services = enrolment.ServicesIn(policy)
		revoked.HadPrefix = t.level >= catalog.LevelPrefixes && enrolment.AllowsPrefix(policy)
	}
	for _, change := range []acl.Change{{DeleteToken: h.Token}, {DeletePolicy: h.Policy}} {
		_, _ = applyChangeACL(t, &command.ChangeACL{Change: change}) // fails only if an operator has deleted the row
	}
	put(t, &t.hosts, &revoked)
}

func (t *tables) invitation(id string) *enrolment.Invitation {
	return t.invitations.first(byID, func(i *enrolment.Invitation) int { return strings.Compare(i.ID, id) })
}

func (t *tables) host(key string) *enrolment.Host {
	return t.hosts.first(byID, func(h *enrolment.Host) int { return strings.Compare(h.Key, key) })
}

func (t *tables) hostsNamed(node string) func(yield func(*enrolment.Host) bool) {
	return t.hosts.rows(hostsByNode, func(h *enrolment.Host) int { return catalog.CompareFold(h.Node, node) })
}

// hostNamed returns the host that has a name and is not revoked, or nil.
func (t *tables) hostNamed(node string) *enrolment.Host {
	for h := range t.hostsNamed(node) {
		if !h.Revoked {
			return h
		}
	}
	return nil
}

// Trust returns the cluster's CAs with their private keys. It is nil if the servers have none, and on client agents.
func (s *Snapshot) Trust() *enrolment.Trust { return scalarsOf(s).trust }

// TrustChanged returns a channel that closes when the CAs or the links may have changed, or a host may have been revoked.
func (s *Snapshot) TrustChanged() <-chan struct{} { return s.watch(watchTrust()) }

// Invitation returns the invitation with an ID, or nil.
func (s *Snapshot) Invitation(id string) *enrolment.Invitation { return tablesOf(s).invitation(id) }

// Invitations returns all invitations.
func (s *Snapshot) Invitations() []*enrolment.Invitation {
	return slices.Collect(tablesOf(s).invitations.all())
}

// Host returns the host with a key, which may be revoked, or nil.
func (s *Snapshot) Host(key string) *enrolment.Host { return tablesOf(s).host(key) }

// HostNamed returns the host that holds a node name, or nil. revoked means that only revoked hosts had the name.
func (s *Snapshot) HostNamed(node string) (h *enrolment.Host, revoked bool) {
	if h := tablesOf(s).hostNamed(node); h != nil {
		return h, false
	}
	return nil, len(slices.Collect(tablesOf(s).hostsNamed(node))) > 0
}

// Hosts returns all hosts by name, including the revoked ones.
func (s *Snapshot) Hosts() []*enrolment.Host {
	return slices.Collect(tablesOf(s).hosts.rows(hostsByNode, nil))
}

// CarryEnrolment copies a persisted state that is about to be restored, and whose index is given. The copy has the CAs,
// invitations and hosts of s. So a restore neither lets a revoked host back in, nor locks out one that enrolled later.
// Hosts that only the persisted state knows are kept, unless s may have forgotten them or their name is taken. A persisted
// state without ACLs gets all those of s, because otherwise anyone could bootstrap them and read the CA's key.
//
// A datacenter that copies tokens, or has done so, also keeps its primary, and its copies stay copies.
//
// Only the leader calls this, and raft gives the result to every server. So these rules can change without a new level.
func (s *Snapshot) CarryEnrolment(w io.Writer, saved io.Reader, index uint64) error {
	c := carrier{now: s, skipToken: map[string]bool{}, skipPolicy: map[string]bool{}}
	for h := range tablesOf(s).hosts.all() {
		c.skipToken[h.Token], c.skipPolicy[h.Policy] = h.Revoked, h.Revoked
	}
	var readErr error
	keep := func(kinds ...recordKind) {
		for _, k := range kinds {
			schema.byKind[k].persist(c.out, tablesOf(s), serversOnly)
		}
	}
	err := (&Snapshot{Index: index}).persist(w, func(p *persister) {
		c.out = p
		keep(recordTrust, recordInvitation, recordHost)
		_, _, readErr = readPersisted(saved, newDecoder(true), c.copy)
		if c.hasACL {
			c.addTokens()
		} else {
			keep(recordToken, recordPolicy, recordRole, recordBootstrap, recordAuthMethod, recordBindingRule)
		}

		source := scalarsOf(s).aclSource
		if source.EverCopied() || (source != nil && !c.hasACL) {
			// The last record counts. Its version refuses plans from before the restore.
			p.record(recordACLSource, new(source.Next()))
		}
		p.record(recordVersion, &version{Resource: resACL}) // without it, tokens are not persisted; the restore sets the index
	})
	if err := cmp.Or(readErr, err); err != nil {
		return fmt.Errorf("keep the enrolled hosts and the primary datacenter: %w", err)
	}
	return nil
}

// carrier copies the records of a persisted state for [Snapshot.CarryEnrolment].
type carrier struct {
	now    *Snapshot
	out    *persister
	hasACL bool // the persisted state has ACL records
	// The IDs of the rows that are revoked, or written already. A token and a policy may have the same ID.
	skipToken, skipPolicy map[string]bool
}

// copy writes a record unless the present state overrides it. readPersisted reports records that do not decode. A
// snapshot has its hosts before their tokens.
func (c *carrier) copy(k recordKind, body []byte) {
	switch k {
	case recordTrust, recordInvitation:
		if tablesOf(c.now).trust != nil {
			return
		}
	case recordDatacenters:
		if present := tablesOf(c.now); present.trust != nil {
			c.copyDatacenters(body, present.datacenters)
			return
		}
	case recordBootstrap:
		c.hasACL = true
	case recordHost:
		if tablesOf(c.now).trust == nil {
			break
		}
		var h enrolment.Host
		if json.Unmarshal(body, &h) != nil || tablesOf(c.now).host(h.Key) != nil {
			return
		}
		if tablesOf(c.now).mayHaveForgotten(&h) {
			c.skipToken[h.Token], c.skipPolicy[h.Policy] = true, true
			return
		}
		if tablesOf(c.now).hostNamed(h.Node) != nil {
			h.Revoked, c.skipToken[h.Token], c.skipPolicy[h.Policy] = true, true, true
		}
		c.out.record(k, &h)
		return
	case recordToken, recordPolicy:
		var row struct{ AccessorID, ID string }
		skip := c.skipToken
		if k == recordPolicy {
			skip = c.skipPolicy
		}
		if json.Unmarshal(body, &row) != nil || skip[row.AccessorID+row.ID] {
			return
		}
		skip[row.AccessorID+row.ID] = true
	}
	if !c.writeAsCopy(k, body) {
		c.out.raw(k, body)
	}
}

// copyDatacenters writes the present list of datacenters, with the persisted marks of `datacenter maint`.
//
// The list belongs with the links, which a restore keeps too. A new cluster that took over the list of an old one would
// wait for datacenters that it is not linked to. It could then not change its gossip key, which it needs to link them.
func (c *carrier) copyDatacenters(body []byte, present *catalog.Datacenters) {
	var list catalog.Datacenters
	if json.Unmarshal(body, &list) != nil { // readPersisted reports it
		return
	}

	list.Known = nil
	if present != nil {
		list.Known = present.Known
	}
	c.out.record(recordDatacenters, &list)
}

// addTokens writes the tokens and policies of hosts that the persisted state lacks. Such a token loses its other links,
// whose targets may be missing too.
func (c *carrier) addTokens() {
	for h := range tablesOf(c.now).hosts.all() {
		token, hasToken := tablesOf(c.now).acl.Token(h.Token)
		policy, hasPolicy := tablesOf(c.now).acl.Policy(h.Policy)
		if !hasToken || !hasPolicy || c.skipToken[h.Token] {
			continue
		}
		if !c.skipPolicy[h.Policy] {
			c.out.record(recordPolicy, &policy)
		}
		token.Policies, token.Roles = []acl.Link{{ID: h.Policy}}, nil
		c.out.record(recordToken, &token)
	}
}

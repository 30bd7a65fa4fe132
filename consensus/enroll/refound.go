package enroll

import (
	"bytes"
	"crypto"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"
	"uuid"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/archive"
	"muster/catalog/command"
	"muster/catalog/enrolment"
	"muster/catalog/state"
)

// SeedFile, in the data directory, holds the state from which the first server of a recovered cluster starts.
const SeedFile = "founding.state"

// Recovery founds a cluster again from its snapshot, after all its servers are lost.
type Recovery struct {
	Meta  archive.Meta
	state *state.State
}

// OpenRecovery reads and verifies a snapshot file.
func OpenRecovery(file io.Reader) (*Recovery, error) {
	meta, rows, err := archive.Open(file)
	if err != nil {
		return nil, err
	}
	r := &Recovery{Meta: meta, state: state.New()}
	if err := r.state.Restore(rows); err != nil {
		return nil, err
	}
	if _, err := io.Copy(io.Discard, rows); err != nil { // the checksums come last
		return nil, err
	}
	if r.state.Snapshot().Trust() == nil {
		return nil, errors.New("it has no CA, because its cluster has not enrolled: run `muster init` without -snapshot, and then `muster snapshot restore`")
	}
	return r, nil
}

// Clients returns the client hosts that the snapshot admits.
func (r *Recovery) Clients() []*enrolment.Host {
	return slices.DeleteFunc(r.state.Snapshot().Hosts(), func(h *enrolment.Host) bool { return h.Revoked || h.Role != enrolment.Client })
}

// Revoke revokes a host, and removes its node.
func (r *Recovery) Revoke(node string) error {
	snap := r.state.Snapshot()
	if LastHolder(snap, node) == nil {
		return fmt.Errorf("the snapshot has no host called %.80q", node)
	}
	if !snap.Revocable(node) {
		return nil
	}
	return r.apply(&command.ChangeEnrolment{RevokeHost: node}, &command.Deregister{Node: node})
}

// KeepRevocations revokes the clients that are revoked in the [SeedFile] of an earlier attempt.
func (r *Recovery) KeepRevocations(seed io.Reader) error {
	earlier := state.New()
	err := earlier.Restore(seed)
	for _, h := range r.state.Snapshot().Hosts() {
		if h.Role != enrolment.Client || h.Revoked && !h.Lapsed {
			continue
		}
		if was := earlier.Snapshot().Host(h.Key); err == nil && was != nil && was.Revoked && !was.Lapsed {
			err = r.Revoke(h.Node)
		}
	}
	return err
}

// Zone returns the snapshot's zone, or nil.
func (r *Recovery) Zone() *catalog.Zone {
	zone, _ := r.state.Snapshot().Zone()
	return zone
}

func (r *Recovery) apply(commands ...command.Command) error {
	for _, c := range commands {
		if _, err := r.state.Apply(r.state.Applied()+1, c); err != nil {
			return err
		}
	}
	return nil
}

// Found is like [Issuer.Found], but its File is the content of [SeedFile]. All former servers are revoked, and so are all
// invitations. It keeps managementToken if the snapshot has that as one, and otherwise creates another.
func (r *Recovery) Found(i Issuer, node string, key crypto.Signer, addr, managementToken string) (f Founding, err error) {
	if err := r.retire(); err != nil {
		return f, err
	}
	if h, _ := r.state.Snapshot().HostNamed(node); h != nil || r.state.Snapshot().Node(node) != nil {
		return f, fmt.Errorf("the snapshot has a client or node called %[1]s: choose another name with -node, or add -revoke %[1]s", node)
	}
	own, err := selfSigned(key)
	if err != nil {
		return f, err
	}
	now, trust := time.Now().UTC().Truncate(time.Second), r.state.Snapshot().Trust()
	self := &enrolment.Invitation{Role: enrolment.Server, Node: node, Created: now, Expires: now.Add(ServerTTL), MaxUses: 1}
	servers, clients := firstInvitations(now)
	var errs [4]error
	f.Certificates, errs[0] = i.Issue(trust, enrolment.Server, key.Public())
	f.Servers, errs[1] = Invite(servers, trust, i.ServerName(), []string{addr})
	f.Clients, errs[2] = Invite(clients, trust, i.ServerName(), []string{addr})
	_, errs[3] = Invite(self, trust, i.ServerName(), []string{addr})
	if err := errors.Join(errs[:]...); err != nil {
		return f, err
	}
	first := enrolment.NewAdmission(enrolment.Host{Key: KeyOf(own.Leaf), Node: node, Role: enrolment.Server, Invitation: self.ID, Enrolled: now}, nil, enrolment.RandomID)
	changes := []command.Command{
		&command.ChangeEnrolment{Invite: self}, &command.ChangeEnrolment{Admit: first}, &command.ChangeEnrolment{Invite: servers}, &command.ChangeEnrolment{Invite: clients},
	}
	if f.Token, f.ManagementToken = first.Token.SecretID, managementToken; !r.manages(managementToken) {
		f.ManagementToken = uuid.New().String()
		changes = append(changes, &command.ChangeACL{Change: acl.Change{SetToken: &acl.Token{
			AccessorID: uuid.New().String(), SecretID: f.ManagementToken, Description: "Management token from muster init -snapshot", CreateTime: now,
			Grants: acl.Grants{Policies: []acl.Link{{ID: acl.GlobalManagementID}}},
		}}})
	}
	if err := r.apply(changes...); err != nil {
		return f, err
	}
	ancestry := r.state.Snapshot().Ancestry().Branch(catalog.NewLineage(), r.Meta.Index)
	if err := r.state.Continue(refoundedIndex(r.state.Applied(), r.Meta.Created, now), ancestry); err != nil {
		return f, err
	}
	var seed bytes.Buffer
	err = r.state.Snapshot().Persist(&seed)
	f.File = seed.Bytes()
	return f, err
}

// retire revokes the lost servers, which may return, and the invitations, which may have been revoked since.
func (r *Recovery) retire() error {
	snap := r.state.Snapshot()
	var changes []command.Command
	for _, i := range snap.Invitations() {
		changes = append(changes, &command.ChangeEnrolment{RevokeInvitation: i.ID})
	}
	for _, h := range snap.Hosts() {
		if h.Role == enrolment.Server && !h.Revoked {
			changes = append(changes, &command.ChangeEnrolment{RevokeHost: h.Node})
		}
	}
	for _, n := range serverNodes(snap) {
		changes = append(changes, &command.Deregister{Node: n.Name})
	}
	return r.apply(changes...)
}

// serverNodes returns the nodes of the cluster's own servers.
func serverNodes(snap *state.Snapshot) (servers []*catalog.Node) {
	nodes, _ := snap.Nodes()
	for _, n := range nodes {
		if snap.Instance(n.Name, catalog.ServersService) != nil && !n.Copied() {
			servers = append(servers, n)
		}
	}
	return servers
}

// manages reports whether a secret is that of a management token that does not expire.
func (r *Recovery) manages(secret string) bool {
	for t := range r.state.Snapshot().ACL().TokenRows() {
		if secret != "" && t.SecretID == secret && t.ExpirationTime == nil {
			return slices.ContainsFunc(t.Policies, func(l acl.Link) bool { return l.ID == acl.GlobalManagementID })
		}
	}
	return false
}

// refoundedIndex returns an index above all that the lost servers can have reached since a snapshot, also if an earlier
// recovery started from the same one. So it grows with the time: it is about the Unix time in microseconds, which JavaScript
// can still hold. The zone's serial is the low 32 bits. It must grow too, but by less than 2^31 (RFC 1982).
func refoundedIndex(index uint64, saved, now time.Time) uint64 {
	const perSecond = 100
	serialGap := min(1<<28+perSecond*uint64(max(now.Sub(saved), 0)/time.Second), 1<<30)
	rounds := max(uint64(now.UnixMicro())>>32+2, index>>32+1) - index>>32
	return index + rounds<<32 + serialGap
}

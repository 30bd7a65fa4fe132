package apibackend

import (
	"context"
	"slices"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/command"
	"muster/catalog/enrolment"
	"muster/consensus/enroll"
	"muster/consensus/gossip"
)

// serversForDatacenter returns the server ports for the invitation of a new datacenter, as other datacenters reach them.
func (e *Enrolment) serversForDatacenter(name string) ([]string, error) {
	switch own := e.Node.Config().Datacenter; {
	case catalog.EqualFold(name, own):
		return nil, catalog.Errorf(catalog.Invalid, "Datacenter: %s is this datacenter, and the invitation is for a new one", name)
	case e.Node.State.Snapshot().Trust().Link(name).Active():
		return nil, enrolment.ErrLinked(name)
	case e.Node.Config().Enrolment.Step != enroll.Secured:
		return nil, catalog.Errorf(catalog.Conflict, "the cluster is still open: first finish its enrolment with `muster enroll -step 3` on all agents")
	case e.Node.WAN == nil:
		return nil, catalog.Errorf(catalog.Conflict, "the leader is in no WAN pool: remove ports.serf_wan from the servers' configuration, and restart them")
	default:
		return e.Node.RemoteServers(own), nil
	}
}

// RevokeDatacenter implements httpapi.Enrolment.
func (e *Enrolment) RevokeDatacenter(ctx context.Context, name string) error {
	trust := e.Node.State.Snapshot().Trust()
	switch link := trust.Link(name); {
	case link == nil:
		return catalog.Errorf(catalog.NotFound, "no linked datacenter is called %.80q: `muster tls ca status` lists them", name)
	case link.Revoked:
		return nil
	default:
		err := e.commit(ctx, &command.ChangeEnrolment{SetLink: enroll.Revoked(trust, link)})
		if err == nil {
			e.Logger.Info("datacenter revoked", "datacenter", link.Datacenter)
		}
		return err
	}
}

// linkTimeout is how long a change of the CA waits for the link to a datacenter that has just joined.
const linkTimeout = 3 * time.Second

// checkFollowers returns an error if agents or datacenters that work with this CA would not learn a new one.
func (e *Enrolment) checkFollowers(ctx context.Context) error {
	snap := e.Node.State.Snapshot()
	var unenrolled []string
	members, _ := e.Node.Members()
	for _, m := range members {
		if h, revoked := snap.HostNamed(m.Name); h == nil && !revoked && m.Status == gossip.Alive {
			unenrolled = append(unenrolled, m.Name)
		}
	}
	if len(unenrolled) > 0 {
		slices.Sort(unenrolled)
		return catalog.Errorf(catalog.Conflict, "these agents have not enrolled, and would not learn the new CA: %.200s. Enroll or stop them first", strings.Join(unenrolled, ", "))
	}
	ctx, cancel := context.WithTimeout(ctx, linkTimeout)
	defer cancel()
	for _, dc := range e.Directory.Nearest()[1:] {
		if snap.Trust().Link(dc) != nil {
			continue
		}
		err := e.Linker.Sync(ctx, dc)
		if err != nil && e.Node.State.Snapshot().Trust().Link(dc) == nil && e.hasWorkedWith(ctx, dc) {
			return catalog.Errorf(catalog.Conflict, "the datacenter %[1]s is not linked, and would not learn the new CA. Upgrade its servers and import the shared CA there, "+
				"or remove it with `muster operator datacenter remove %[1]s` (%[2]w)", dc, err)
		}
	}
	return nil
}

// hasWorkedWith reports whether a datacenter accepts this one's certificates, or has done so.
func (e *Enrolment) hasWorkedWith(ctx context.Context, dc string) bool {
	if d := e.Node.Replicated().Find(dc); d != nil && d.Lineage != (catalog.Lineage{}) {
		return true
	}
	return peek(ctx, e.Forwarder, dc, e.Node.RemoteServers(dc)) == nil
}

// remoteKeyring is the keyring of another datacenter's agents.
type remoteKeyring interface {
	GossipKeys(context.Context, client.KeyringOptions) ([]api.Keyring, error)
	InstallKey(context.Context, string, client.KeyringOptions) error
	UseKey(context.Context, string, client.KeyringOptions) error
	RemoveKey(context.Context, string, client.KeyringOptions) error
}

// keyringOf returns the keyring of a datacenter. A linked one accepts this server's certificate, and others need a token.
func (o *Operator) keyringOf(dc string) remoteKeyring {
	if o.Node.State.Snapshot().Trust().Link(dc) != nil {
		return linkedKeyring{o, dc}
	}
	return o.keyringClient(dc)
}

type linkedKeyring struct {
	*Operator
	dc string
}

func (k linkedKeyring) ask(ctx context.Context, q enroll.KeyringRequest) ([]api.Keyring, error) {
	if k.Node.State.Snapshot().Trust().Link(k.dc).Revoked {
		return nil, catalog.Errorf(catalog.Conflict, "it is revoked: stop or block its servers, and run `muster operator datacenter remove %s`", k.dc)
	}
	return k.Linker.Keyring(ctx, k.dc, q)
}

func (k linkedKeyring) GossipKeys(ctx context.Context, _ client.KeyringOptions) ([]api.Keyring, error) {
	return k.ask(ctx, enroll.KeyringRequest{})
}

func (k linkedKeyring) InstallKey(ctx context.Context, key string, _ client.KeyringOptions) error {
	_, err := k.ask(ctx, enroll.KeyringRequest{Install: key})
	return err
}

func (k linkedKeyring) UseKey(ctx context.Context, key string, _ client.KeyringOptions) error {
	_, err := k.ask(ctx, enroll.KeyringRequest{Use: key})
	return err
}

func (k linkedKeyring) RemoveKey(ctx context.Context, key string, _ client.KeyringOptions) error {
	_, err := k.ask(ctx, enroll.KeyringRequest{Remove: key})
	return err
}

// linkedKeyTimeout is how long members may take to answer for a linked datacenter. Its server must learn who was
// silent before its own keyTimeout ends.
const linkedKeyTimeout = keyTimeout - 2*time.Second

// KeyringForLink lists or changes the keys of this datacenter's agents, for a server of a linked datacenter.
func (o *Operator) KeyringForLink(ctx context.Context, q enroll.KeyringRequest) ([]api.Keyring, error) {
	ctx, cancel := context.WithTimeout(ctx, linkedKeyTimeout)
	defer cancel()
	switch {
	case q.Install != "":
		return nil, o.InstallKey(ctx, q.Install, true)
	case q.Use != "":
		return nil, o.UseKey(ctx, q.Use, true)
	case q.Remove != "":
		return nil, o.RemoveKey(ctx, q.Remove, true)
	}
	return o.Keys(ctx, true)
}

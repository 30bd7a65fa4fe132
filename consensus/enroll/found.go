package enroll

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"os"
	"time"
	"uuid"

	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/enrolment"
	"muster/catalog/pkg/atomicfile"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
)

// FoundingFile, in the data directory, holds the first rows of a cluster until its first server has committed them.
const FoundingFile = "founding"

// Default limits of invitations.
const (
	ServerTTL  = time.Hour
	ServerUses = 2
	ClientTTL  = day
)

// Names of the policies that a new cluster has, for programs that only read.
const (
	PrometheusPolicy = "prometheus"
	UIPolicy         = "ui"
)

const readCatalog = `node_prefix "" { policy = "read" }
service_prefix "" { policy = "read" }
agent_prefix "" { policy = "read" }
`

// Founding is a new cluster before its first server has started.
type Founding struct {
	File             []byte // the content of [FoundingFile]
	Certificates     Certificates
	Token            string // of the first server
	ManagementToken  string
	Servers, Clients Ticket
}

// Found creates a cluster. Its first server has the given node name, key, and host:port of the server port.
func (i Issuer) Found(node string, key crypto.Signer, addr string) (Founding, error) {
	ca, err := NewAuthority()
	if err != nil {
		return Founding{}, err
	}
	return i.FoundOn(&enrolment.Trust{Generation: 1, Signer: ca}, "", node, key, addr)
}

// FoundOn is Found with a given trust. The new datacenter copies the tokens of primary, unless that is empty.
func (i Issuer) FoundOn(trust *enrolment.Trust, primary, node string, key crypto.Signer, addr string) (Founding, error) {
	own, err := selfSigned(key)
	if err != nil {
		return Founding{}, err
	}
	now := time.Now().UTC().Truncate(time.Second)
	first := enrolment.NewAdmission(enrolment.Host{Key: KeyOf(own.Leaf), Node: node, Role: enrolment.Server, Enrolled: now}, nil, enrolment.RandomID)
	servers, clients := firstInvitations(now)

	f := Founding{Token: first.Token.SecretID, ManagementToken: uuid.New().String()}
	var errs [4]error
	f.Certificates, errs[0] = i.Issue(trust, enrolment.Server, key.Public())
	f.Servers, errs[1] = Invite(servers, trust, i.ServerName(), []string{addr})
	f.Clients, errs[2] = Invite(clients, trust, i.ServerName(), []string{addr})
	policy := func(name, about, rules string) command.Command {
		return &command.ChangeACL{Change: acl.Change{SetPolicy: &acl.Policy{ID: uuid.New().String(), Name: name, Description: about, Rules: rules}}}
	}
	rows := []command.Command{
		&command.ChangeACL{Change: acl.InitialToken(f.ManagementToken, acl.Fresh{ID: uuid.New().String(), Now: now})},
		&command.ChangeEnrolment{SetTrust: trust},
		&command.ChangeEnrolment{Admit: first},
		&command.ChangeEnrolment{Invite: servers},
		&command.ChangeEnrolment{Invite: clients},
	}
	if primary != "" { // its policies for programs come as copies
		rows = append(rows, command.StartCopying(primary))
	} else {
		rows = append(rows, policy(PrometheusPolicy, "reads metrics and finds targets", readCatalog),
			policy(UIPolicy, "reads everything but keys and secrets", readCatalog+"query_prefix \"\" { policy = \"read\" }\noperator = \"read\"\n"))
	}
	f.File, errs[3] = command.Encode(&command.Batch{Commands: rows})
	return f, errors.Join(errs[:]...)
}

// firstInvitations returns those that `muster init` prints.
func firstInvitations(now time.Time) (servers, clients *enrolment.Invitation) {
	return &enrolment.Invitation{Role: enrolment.Server, Created: now, Expires: now.Add(ServerTTL), MaxUses: ServerUses},
		&enrolment.Invitation{Role: enrolment.Client, Created: now, Expires: now.Add(ClientTTL)}
}

// CommitFounding waits until this server leads, commits the rows of a founding file, and deletes the file. If the state
// has a CA, the rows were committed before.
func CommitFounding(ctx context.Context, path string, raft Raft, snapshot func() *state.Snapshot) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	rows, err := command.Decode(data)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	for snapshot().Trust() == nil {
		if !raft.IsLeader() {
			if err := wait.Sleep(ctx, 20*time.Millisecond); err != nil {
				return fmt.Errorf("this server did not become the leader: %w", err)
			}
			continue
		}
		res, err := raft.Apply(ctx, rows)
		for _, part := range res.Batch {
			err = errors.Join(err, part.Err)
		}
		if err != nil {
			return err
		}
	}
	return atomicfile.Remove(path)
}

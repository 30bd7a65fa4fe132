// Package enroll gives hosts their certificates: the protocol between a host and a server, renewal, the replacement
// of the CA, and the links to other datacenters. DESIGN.md explains it.
package enroll

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"muster/catalog/acl"
	"muster/catalog/enrolment"
	"muster/catalog/pkg/decode"
)

// Ticket is an invitation as its holder has it.
type Ticket struct {
	Servers    []string       `json:"s"` // host:port of the server ports
	Name       string         `json:"n"` // the name in the certificates of servers
	CA         string         `json:"c"` // see [Fingerprint]
	Role       enrolment.Role `json:"r"`
	Node       string         `json:"h,omitempty"` // as in [enrolment.Invitation]
	Datacenter string         `json:"d,omitempty"` // as in [enrolment.Invitation]
	Secret     string         `json:"k"`
}

// TicketPrefix starts the text of a ticket, and names its format.
const TicketPrefix = "muster1_"

// Invite gives an invitation its secret, and returns the ticket. name is [Ticket.Name].
func Invite(i *enrolment.Invitation, trust *enrolment.Trust, name string, servers []string) (Ticket, error) {
	if err := i.Validate(); err != nil {
		return Ticket{}, err
	}
	ca, err := parse(trust.Signer)
	if err != nil {
		return Ticket{}, err
	}
	secret := rand.Text()
	i.ID, i.SecretHash = enrolment.InvitationID(secret), acl.HashSecret(secret)
	return Ticket{Servers: servers, Name: name, CA: Fingerprint(ca.Certificate()), Role: i.Role, Node: i.Node, Datacenter: i.Datacenter, Secret: secret}, nil
}

// ID returns the ID of the ticket's invitation.
func (t Ticket) ID() string { return enrolment.InvitationID(t.Secret) }

// Text returns the ticket as one word, which includes the secret.
func (t Ticket) Text() string {
	data, _ := json.Marshal(t) // strings always encode
	return TicketPrefix + base64.RawURLEncoding.EncodeToString(data)
}

// ParseTicket is the inverse of [Ticket.Text]. The ticket may be in quotes, may be wrapped into several lines, and may
// have other text around it, such as the summary that `muster invite create` prints. The errors do not repeat the text.
func ParseTicket(text string) (Ticket, error) {
	if _, err := decode.AsUTF8([]byte(text)); err != nil {
		return Ticket{}, fmt.Errorf("the invitation %w", err)
	}

	// The output of `muster init` begins with the invitation for servers. A host that took the first one would become a
	// server, with all secrets of the cluster.
	if n := strings.Count(strings.Join(strings.Fields(text), ""), TicketPrefix); n > 1 {
		return Ticket{}, fmt.Errorf("this text has %d invitations: keep only the one that is meant for this host", n)
	}

	_, rest, found := strings.Cut(text, TicketPrefix)
	if !found {
		return Ticket{}, errors.New("this is not an invitation: it must start with " + TicketPrefix + ", as `muster invite create` prints it")
	}
	if end := strings.IndexAny(rest, quotes); end >= 0 {
		rest = rest[:end]
	}

	// Only a whole ticket decodes, which tells a wrapped line from the text after the ticket.
	encoded := ""
	for word := range strings.FieldsSeq(rest[:min(len(rest), maxTicketBytes)]) {
		encoded += word
		if t, ok := decodeTicket(encoded); ok {
			return t, nil
		}
	}
	return Ticket{}, errors.New("the invitation is incomplete or damaged: copy the whole line again")
}

const (
	quotes = "\"'`”’" // those that can end a ticket, also after a chat program has made them typographic

	// maxTicketBytes bounds the search for the end of a damaged ticket. A real one has a few hundred bytes.
	maxTicketBytes = 16 << 10
)

func decodeTicket(encoded string) (t Ticket, ok bool) {
	data, err := base64.RawURLEncoding.DecodeString(encoded)
	if err != nil || json.Unmarshal(data, &t) != nil {
		return Ticket{}, false
	}
	return t, len(t.Servers) > 0 && t.Name != "" && t.Secret != "" && len(t.CA) == 2*sha256.Size
}

// Fingerprint returns the SHA-256 of a certificate, in hex.
func Fingerprint(c *x509.Certificate) string { return hexSum(c.Raw) }

// KeyOf returns [enrolment.Host.Key] for the holder of a certificate.
func KeyOf(c *x509.Certificate) string { return hexSum(c.RawSubjectPublicKeyInfo) }

func hexSum(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}

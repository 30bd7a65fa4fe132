package enroll

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/enrolment"
	"muster/cmd/muster/console"
	"muster/consensus/enroll"
)

// Again returns what enrolls a running agent's host again after it has lapsed. That asks the given servers and those of
// the invitation. It is nil unless the environment has an invitation, and enroll has written to one of the directories.
func Again(con *console.Console, configDirs []string) func(ctx context.Context, servers []string) (bool, error) {
	i := slices.IndexFunc(configDirs, func(dir string) bool {
		_, err := os.Stat(filepath.Join(dir, console.SettingsFile))
		return err == nil
	})
	if i < 0 || con.Env("MUSTER_INVITATION_FILE")+con.Env("MUSTER_INVITATION") == "" {
		return nil
	}
	s := &commandSet{Console: con}
	return func(ctx context.Context, servers []string) (bool, error) {
		t, err := s.readTicket(noFlags{}) // each time, because the file may get a newer invitation
		if err != nil {
			return false, err
		}
		t.Servers = slices.Concat(servers, t.Servers)
		h, err := openHostIn(configDirs[i], noFlags{})
		if err != nil {
			return false, err
		}
		defer h.close()
		status, err := s.returnIfLapsed(ctx, h, t)
		return status == enroll.Lapsed && err == nil, err
	}
}

type noFlags struct{}

func (noFlags) String(string) string { return "" }
func (noFlags) IsSet(string) bool    { return false }

// pendingReturn starts the name of a returning host's new key. The hash of its former key follows.
const pendingReturn = "tls/pending-after-"

// returnIfLapsed returns the status that an enrolled client had, and enrolls it with a new key if it had lapsed.
func (s *commandSet) returnIfLapsed(ctx context.Context, h *host, t enroll.Ticket) (status enroll.Status, err error) {
	used, done := h.done()
	enrolledClient := done && h.copied == "" && !h.earlier.Server
	readmitted := t.Node != "" && t.ID() != used // by an operator, whatever its status is
	if !enrolledClient || readmitted || t.Role != enrolment.Client {
		return enroll.Unconfirmed, nil
	}
	me := enroll.Host{Node: h.earlier.NodeName, CAs: h.trusted(true), Dial: s.dial}
	status, me.Former = h.status(ctx, me, t)
	switch status {
	case enroll.Barred:
		err = fmt.Errorf("the host %[1]s is revoked. To admit it again, use `%[2]s invite create -node %[1]s`, and enroll without -if-needed", me.Node, s.Name)
	case enroll.Lapsed:
		if err = h.enrollAgain(ctx, me, t); err != nil {
			err = fmt.Errorf("%s is revoked for its absence, and cannot enroll again: %w", me.Node, err)
		}
	}
	return status, err
}

// status returns the status of the host's key, and its hash. During a return, which may have replaced some files, that
// is the former key.
func (h *host) status(ctx context.Context, me enroll.Host, t enroll.Ticket) (_ enroll.Status, key string) {
	if begun, _ := fs.Glob(h.data.FS(), pendingReturn+"*.pem"); len(begun) > 0 { // the pattern is valid
		return enroll.Lapsed, strings.TrimSuffix(strings.TrimPrefix(begun[0], pendingReturn), ".pem")
	}
	certPEM, certErr := h.data.ReadFile(certFile)
	keyPEM, keyErr := h.data.ReadFile(keyFile)
	own, err := tls.X509KeyPair(certPEM, keyPEM)
	if errors.Join(certErr, keyErr, err) != nil { // the agent reports such files
		return enroll.Unconfirmed, ""
	}
	return me.Status(ctx, t, &own), enroll.KeyOf(own.Leaf)
}

func (h *host) enrollAgain(ctx context.Context, me enroll.Host, t enroll.Ticket) error {
	// This write changes nothing. An agent that may not write its configuration fails here, before it takes the name.
	err := h.conf.write(console.HostTokenFile, []byte(h.earlier.ACL.Tokens.Agent+"\n"), 0o600)
	if err != nil {
		return err
	}
	var keyPEM []byte
	if me.Key, keyPEM, err = h.pendingKey(pendingReturn + me.Former + ".pem"); err != nil {
		return err
	}
	grant, err := me.Enroll(ctx, t)
	if err == nil {
		err = h.install(me.Node, t.Role, keyPEM, grant, t.ID())
	}
	if err == nil || catalog.CodeOf(err) == catalog.Denied { // after a lost reply, the new key may have lapsed too
		h.dropPendingKeys()
	}
	return err
}

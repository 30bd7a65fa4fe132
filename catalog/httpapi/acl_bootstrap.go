package httpapi

import (
	"errors"
	"io/fs"
	"os"
	"strconv"
	"strings"

	"muster/catalog"
	"muster/catalog/acl"
)

var errBootstrapAbroad = catalog.Errorf(catalog.Denied, "Permission denied: a bootstrap is not forwarded to another datacenter; send it to an agent there")

// bootstrapACL makes the first management token for whoever asks first, at the leader.
func (s *Server) bootstrapACL(r *request) (answer, error) {
	// Servers of earlier releases do forward it, so the receiver checks, too.
	if !s.ownDatacenter(r.query.Get("dc")) || r.Header.Get(passedHeader) == strconv.Itoa(int(otherDatacenter)) {
		return answer{}, errBootstrapAbroad
	}
	if a, passed, err := s.elsewhere(byLeader, r, ""); passed || err != nil {
		return a, err
	}
	var in struct{ BootstrapSecret string }
	if len(r.body) > 0 {
		if err := r.decode(&in); err != nil {
			return answer{}, err
		}
	}
	snap, err := s.currentACL(r)
	if err != nil {
		return answer{}, err
	}
	reset, allowed := s.resetIndex()
	if cfg := s.deps.ACL.Config(); cfg.Secondary(s.cfg.Datacenter) && snap.ACL().Bootstrapped() == 0 && !allowed {
		// Consul refuses it there, so whoever brings Consul's files does not expect an open bootstrap.
		return answer{}, catalog.Errorf(catalog.Denied, "Permission denied: primary_datacenter is %q, and its tokens are not replicated. "+
			"To bootstrap this datacenter, write 0 into acl-bootstrap-reset in the leader's data directory, or set acl.tokens.initial_management", cfg.PrimaryDatacenter)
	}
	c, err := snap.ACL().BootstrapToken(in.BootstrapSecret, reset, newRow())
	if err == nil {
		snap, err = s.changeACL(r, c)
	}
	if err != nil {
		return answer{}, failedACL(err)
	}
	if err := os.Remove(s.deps.ACL.ResetFile); err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.log.Warn("the file that allows a bootstrap cannot be removed; it has no effect any more", "file", s.deps.ACL.ResetFile, "error", err)
	}
	s.log.Info("ACLs were bootstrapped", "accessor", c.SetToken.AccessorID, "from", r.RemoteAddr)
	t, _ := snap.ACL().Token(c.SetToken.AccessorID)
	return reply(struct {
		ID string // the secret, for clients of old
		acl.Token
	}{c.SetToken.SecretID, t}), nil
}

// resetIndex returns what the operator has written to allow one more bootstrap. It is not ok if there is nothing of use. The refusal that
// follows names the right index.
func (s *Server) resetIndex() (index uint64, ok bool) {
	text, err := os.ReadFile(s.deps.ACL.ResetFile)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, false
	}
	if err == nil {
		index, err = strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64)
	}
	if err != nil {
		s.log.Warn("the file that allows a bootstrap is of no use, write the reset index into it", "file", s.deps.ACL.ResetFile, "error", err)
	}
	return index, err == nil
}

// setAgentToken replaces a token that this agent itself uses.
func (s *Server) setAgentToken(r *request) (answer, error) {
	var in struct{ Token string }
	if err := r.decode(&in); err != nil {
		return answer{}, err
	}
	return answer{}, failedACL(s.deps.ACL.SetToken(r.args["kind"], in.Token))
}

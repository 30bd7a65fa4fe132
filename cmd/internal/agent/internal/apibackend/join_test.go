package apibackend

import (
	"context"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	"muster/consensus/certs"
	"muster/consensus/enroll"
	"muster/consensus/rpc"
)

// The remedy follows the kind of an error. Its text may come from the other datacenter.
func TestRemedyFor(t *testing.T) {
	for cause, want := range map[error]string{
		&rpc.StatusError{Code: http.StatusForbidden}: "acl.tokens.replication",
		enroll.ErrLinkRevoked:                        "link it again",
		certs.ErrOtherName:                           "the same domain",
		x509.UnknownAuthorityError{}:                 "each other's CA",
		&net.OpError{Op: "remote error", Err: fmt.Errorf("bad certificate")}: "each other's CA",
		context.DeadlineExceeded:                              "let TCP through",
		fmt.Errorf("the text is not that of a 403 Forbidden"): "let TCP through",
	} {
		if got := remedyFor(fmt.Errorf("ask 192.0.2.1:8300: %w", cause)); !strings.Contains(got, want) {
			t.Errorf("%v: %q, want %q", cause, got, want)
		}
	}
}

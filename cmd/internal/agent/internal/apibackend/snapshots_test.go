package apibackend

import (
	"net/netip"
	"slices"
	"testing"

	"muster/cmd/internal/config"
)

func TestNonSigners(t *testing.T) {
	var c config.Config
	c.DNS.Transfer.Secondaries = []string{"10.0.0.53", "::ffff:10.0.0.54", "192.0.2.53", "[2001:db8::53]:5300"}
	c.DNS.Transfer.Signers = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}
	z := ZoneSigner{Config: func() *config.Config { return &c }}
	if got, want := z.NonSigners(), []string{"192.0.2.53:53", "[2001:db8::53]:5300"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

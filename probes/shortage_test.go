package probes

import (
	"context"
	"io/fs"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"

	"muster/catalog"
	"muster/catalog/pkg/sockets"
)

// exhaustedNetwork opens no socket, neither for a target nor for the lookup of its name.
type exhaustedNetwork struct{ sockets.System }

func (exhaustedNetwork) Dial(ctx context.Context, _ *net.Dialer, network, address string) (net.Conn, error) {
	err := os.NewSyscallError("socket", syscall.EMFILE)
	dialer := net.Dialer{
		Control: func(string, string, syscall.RawConn) error { return err },
		Resolver: &net.Resolver{
			PreferGo: true,
			Dial:     func(context.Context, string, string) (net.Conn, error) { return nil, err },
		},
	}
	return dialer.DialContext(ctx, network, address)
}

func TestProbeWithoutDescriptorsHasNoResult(t *testing.T) {
	for _, at := range []string{"127.0.0.1:1", "db.invalid:1"} {
		for _, c := range []struct {
			name string
			open opener
			def  catalog.CheckDefinition
		}{
			{"http", openHTTP, catalog.CheckDefinition{HTTP: "http://" + at}},
			{"https", openHTTP, catalog.CheckDefinition{HTTP: "https://" + at}},
			{"tcp", openTCP, catalog.CheckDefinition{TCP: at}},
			{"udp", openUDP, catalog.CheckDefinition{UDP: at}},
			{"grpc", openGRPC, catalog.CheckDefinition{GRPC: at}},
			{"dns", openDNS, catalog.CheckDefinition{DNS: at, DNSName: "example.com"}},
		} {
			t.Run(c.name+" to "+at, func(t *testing.T) {
				run, done := c.open(&c.def, &egress{network: exhaustedNetwork{}})
				defer done()

				res := run(t.Context(), &c.def)
				if res.Status != "" || !strings.Contains(res.Output, "too many open files") {
					t.Errorf("got %+v, want no status and the cause", res)
				}
			})
		}
	}
}

func TestOnlyShortagesHaveNoResult(t *testing.T) {
	for _, c := range []struct {
		name string
		err  error
		want catalog.Status
	}{
		{"no process ID for a script", &fs.PathError{Op: "fork/exec", Err: syscall.EAGAIN}, ""},
		{"no memory for a script", &fs.PathError{Op: "fork/exec", Err: syscall.ENOMEM}, ""},
		{"a missing script", &fs.PathError{Op: "fork/exec", Err: syscall.ENOENT}, catalog.Critical},
		{"a Unix socket whose queue is full", os.NewSyscallError("connect", syscall.EAGAIN), catalog.Critical},
		{"an unknown name", &net.DNSError{Err: "no such host"}, catalog.Critical},
	} {
		if got := errorResult(t.Context(), "probe", c.err).Status; got != c.want {
			t.Errorf("%s: status %q, want %q", c.name, got, c.want)
		}
	}
}

//go:build unix

package kubeapi

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// fixture is a server that says who asks, and a directory with files for a kubeconfig.
type fixture struct {
	*testing.T
	dir, url, ca string
}

func newFixture(t *testing.T) *fixture {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") == "Bearer revoked" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		if r.URL.Path == "/peer" {
			fmt.Fprintln(w, r.RemoteAddr)
			http.NewResponseController(w).Flush()
			<-r.Context().Done()
		}
		fmt.Fprintf(w, "%s, %d certificates", r.Header.Get("Authorization"), len(r.TLS.PeerCertificates))
	}))
	server.EnableHTTP2, server.TLS, server.Config.ErrorLog = true, &tls.Config{ClientAuth: tls.RequestClientCert}, log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)
	key, err := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	f := &fixture{t, t.TempDir(), server.URL, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))}
	f.write("ca.pem", f.ca)
	f.write("key.pem", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})))
	return f
}

func (f *fixture) write(name, text string) {
	if err := os.WriteFile(filepath.Join(f.dir, name), []byte(text), 0o600); err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) client(cluster, user string) *Client {
	f.write("config", fmt.Sprintf(`
current-context: other
contexts: [{name: other, context: {cluster: none}}, {name: test, context: {cluster: c, user: u}}]
clusters: [{name: c, cluster: {server: %q, %s}}]
users: [{name: u, user: {%s}}]`, f.url, cluster, user))
	return &Client{Kubeconfig: filepath.Join(f.dir, "config"), Context: "test"}
}

// expect sends a request. Its reply or error must contain a text.
func (f *fixture) expect(c *Client, want string) {
	f.Helper()
	var got []byte
	body, err := c.get(f.Context(), Nodes, url.Values{})
	if err == nil {
		got, err = io.ReadAll(body)
		body.Close()
	}
	if text := fmt.Sprintf("%s %v", got, err); !strings.Contains(text, want) {
		f.Errorf("got %q, want %q", text, want)
	}
}

const trusting = "certificate-authority: ca.pem"

func TestKubeconfig(t *testing.T) {
	f := newFixture(t)
	inline := base64.StdEncoding.EncodeToString([]byte(f.ca))
	for _, c := range []struct{ cluster, user, want string }{
		{trusting, "token: abc", "Bearer abc, 0 certificates"},
		{"certificate-authority-data: " + inline, "client-certificate-data: " + inline + ", client-key: key.pem", ", 1 certificates"},
		{"insecure-skip-tls-verify: true", "", ", 0 certificates"},
		{"", "token: abc", "failed to verify certificate"},
		{trusting + ", tls-server-name: other.test", "", "not other.test"},
		{"certificate-authority: key.pem", "", "certificate-authority has no certificate"},
		{trusting, "tokenFile: missing", "no such file"},
		{trusting, "token: abc, as: reader", "not supported"},
		{trusting, "auth-provider: {name: oidc}", "not supported"},
		{trusting, "exec: {command: sh, args: [-c, 'echo log in first >&2; exit 3']}", "plugin sh: exit status 3: log in first"},
		{trusting, "exec: {apiVersion: v1, command: echo, args: ['{}']}", "not an ExecCredential of v1"},
	} {
		f.expect(f.client(c.cluster, c.user), c.want)
	}
	f.expect(&Client{Kubeconfig: filepath.Join(f.dir, "config")}, `no cluster is named "none"`)
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	f.expect(new(Client), "does not run in a pod")
}

func TestRotatedToken(t *testing.T) {
	f := newFixture(t)
	c := f.client(trusting, "tokenFile: token")
	for _, token := range []string{"first", "second"} {
		f.write("token", token+"\n")
		f.expect(c, "Bearer "+token+",")
	}
}

func TestPluginRunsOnlyWhenItsCredentialsAreUsedUp(t *testing.T) {
	f := newFixture(t)
	c := f.client(trusting, fmt.Sprintf(`exec: {apiVersion: v1, command: sh, provideClusterInfo: true, env: [{name: DIR, value: %q}],
    args: [-c, 'echo "$KUBERNETES_EXEC_INFO" | grep -q certificate-authority-data && cat "$DIR/output"']}`, f.dir))
	for _, step := range []struct{ token, expires, want string }{
		{"expired", "2001-01-01T00:00:00Z", "Bearer expired"},
		{"revoked", "2999-01-01T00:00:00Z", "status 401"},
		{"valid", "2999-01-01T00:00:00Z", "Bearer valid"},
		{"needless", "2999-01-01T00:00:00Z", "Bearer valid"},
	} {
		f.write("output", fmt.Sprintf(`{"apiVersion": "v1", "status": {"token": %q, "expirationTimestamp": %q}}`, step.token, step.expires))
		f.expect(c, step.want)
	}
}

// Behind a load balancer, only the connection of a watch leads to its server.
func TestARequestBesideAWatchSharesItsConnection(t *testing.T) {
	f := newFixture(t)
	c := f.client(trusting, "")
	open := func(beside *reply) (body *reply, peer string) {
		body, err := c.send(t.Context(), "/peer", nil, beside)
		if err == nil {
			_, err = fmt.Fscanln(body, &peer)
		}
		if err != nil {
			t.Fatal(err)
		}
		return body, peer
	}
	watch, want := open(nil)
	defer watch.Close()
	for range 2 {
		probe, got := open(watch)
		probe.Close()
		if got != want {
			t.Errorf("the request comes from %s, and the watch from %s", got, want)
		}
	}
	f.url += "/other"
	if _, err := f.client(trusting, "").send(t.Context(), "/peer", nil, watch); err == nil {
		t.Error("the credentials of another server use the connection")
	}
}

package console

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"github.com/urfave/cli/v2"
)

// TLSFlags returns the flags for connecting to an agent over TLS. host is the name of the flag with the agent's
// address.
func TLSFlags(host string) []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "ca-file", Usage: "trust the CA certificates in `FILE` (or MUSTER_CACERT, CONSUL_CACERT)", DefaultText: "the system's"},
		&cli.StringFlag{Name: "ca-path", Usage: "trust the CA certificates in the files of `DIR` (or MUSTER_CAPATH, CONSUL_CAPATH)"},
		&cli.StringFlag{Name: "client-cert", Usage: "present the client certificate in `FILE` (or MUSTER_CLIENT_CERT, CONSUL_CLIENT_CERT)"},
		&cli.StringFlag{Name: "client-key", Usage: "read the key of -client-cert from `FILE` (or MUSTER_CLIENT_KEY, CONSUL_CLIENT_KEY)"},
		&cli.StringFlag{Name: "tls-server-name", Usage: "expect `NAME` in the agent's certificate (or MUSTER_TLS_SERVER_NAME, CONSUL_TLS_SERVER_NAME)", DefaultText: "the host of " + host},
	}
}

// Setting returns the value of a flag, or else of the variable MUSTER_name or CONSUL_name. from names the source.
func (con *Console) Setting(c *cli.Context, flag, name string) (value, from string) {
	if value := c.String(flag); value != "" {
		return value, "-" + flag
	}
	for _, name := range []string{"MUSTER_" + name, "CONSUL_" + name} {
		if value := con.Env(name); value != "" {
			return value, name
		}
	}
	return "", "-" + flag
}

// boolEnv parses the variable MUSTER_name or CONSUL_name. It returns fallback if neither is set.
func (con *Console) boolEnv(c *cli.Context, name string, fallback bool) (bool, error) {
	text, from := con.Setting(c, "", name)
	if text == "" {
		return fallback, nil
	}
	on, err := strconv.ParseBool(text)
	if err != nil {
		return false, Usagef(c, "%s: %q is neither true nor false", from, text)
	}
	return on, nil
}

// TLS returns the TLS configuration from the flags and the environment.
func (con *Console) TLS(c *cli.Context) (*tls.Config, error) {
	cfg := &tls.Config{MinVersion: tls.VersionTLS12}
	cfg.ServerName, _ = con.Setting(c, "tls-server-name", "TLS_SERVER_NAME")
	verify, err := con.boolEnv(c, "HTTP_SSL_VERIFY", true)
	if err != nil {
		return nil, err
	}
	cfg.InsecureSkipVerify = !verify // only if the user asks for it
	if cfg.RootCAs, err = con.rootCAs(c); err != nil {
		return nil, err
	}
	cert, certFrom := con.Setting(c, "client-cert", "CLIENT_CERT")
	key, keyFrom := con.Setting(c, "client-key", "CLIENT_KEY")
	switch {
	case cert == "" && key == "":
		return cfg, nil
	case cert == "" || key == "":
		return nil, Usagef(c, "%s and %s must be set together", certFrom, keyFrom)
	}
	pair, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		return nil, fmt.Errorf("%s, %s: %w", certFrom, keyFrom, err)
	}
	cfg.Certificates = []tls.Certificate{pair}
	return cfg, nil
}

// rootCAs returns the CAs to trust, or nil for those of the system.
func (con *Console) rootCAs(c *cli.Context) (*x509.CertPool, error) {
	file, from := con.Setting(c, "ca-file", "CACERT")
	files := []string{file}
	if file == "" {
		var dir string
		if dir, from = con.Setting(c, "ca-path", "CAPATH"); dir == "" {
			return nil, nil
		}
		var err error
		if files, err = filesIn(dir); err != nil {
			return nil, fmt.Errorf("%s: %w", from, err)
		}
	}
	pool := x509.NewCertPool()
	found := false
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", from, err)
		}
		found = pool.AppendCertsFromPEM(text) || found
	}
	if !found {
		return nil, fmt.Errorf("%s: no certificate is in there", from)
	}
	return pool, nil
}

// filesIn lists the regular files of a directory. It follows symbolic links.
func filesIn(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var out []string
	for _, e := range entries {
		name := filepath.Join(dir, e.Name())
		if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() {
			out = append(out, name)
		}
	}
	return out, nil
}

// UntrustedHint returns advice for a certificate verification error, and "" for any other error.
func UntrustedHint(err error) string {
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return " (name its authority with -ca-file or MUSTER_CACERT; its name, if it has another, with -tls-server-name)"
	}
	return ""
}

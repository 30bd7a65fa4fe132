package kubeapi

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// access is what one request needs to reach the API server.
type access struct {
	server *url.URL
	proxy  func(*http.Request) (*url.URL, error)
	tls    *tls.Config
	token  string
}

// kubeconfig is the file that kubectl reads.
type kubeconfig struct {
	CurrentContext string `yaml:"current-context"`
	Contexts       []entry
	Clusters       []entry
	Users          []entry
}

// entry is an element of one of the three lists. It has the field of that list.
type entry struct {
	Name    string
	Context struct{ Cluster, User string }
	Cluster cluster
	User    user
}

type cluster struct {
	Server     string
	ServerName string `yaml:"tls-server-name"`
	Insecure   bool   `yaml:"insecure-skip-tls-verify"`
	CAFile     string `yaml:"certificate-authority"`
	CAData     string `yaml:"certificate-authority-data"`
	ProxyURL   string `yaml:"proxy-url"`
}

type user struct {
	Token     string
	TokenFile string `yaml:"tokenFile"`
	CertFile  string `yaml:"client-certificate"`
	CertData  string `yaml:"client-certificate-data"`
	KeyFile   string `yaml:"client-key"`
	KeyData   string `yaml:"client-key-data"`
	Exec      *plugin

	// These are refused. To ignore them would mean to act as somebody else.
	Username     string
	As           string
	AuthProvider struct{ Name string } `yaml:"auth-provider"`
}

// profile is a cluster with its user.
type profile struct {
	cluster
	user
	dir string // of relative paths
}

func (c *Client) loadAccess(ctx context.Context) (*access, error) {
	origin, load := "service account", podProfile
	if c.Kubeconfig != "" {
		origin, load = "kubeconfig "+c.Kubeconfig, c.readKubeconfig
	}
	p, err := load()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", origin, err)
	}
	a, err := p.access(ctx, &c.plugin)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", origin, err)
	}
	return a, nil
}

// podProfile returns what Kubernetes gives to every pod.
func podProfile() (*profile, error) {
	host, port := os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")
	if host == "" || port == "" {
		return nil, errors.New("this agent does not run in a pod; set kubernetes.kubeconfig")
	}
	return &profile{
		cluster: cluster{Server: "https://" + net.JoinHostPort(host, port), CAFile: "ca.crt"},
		user:    user{TokenFile: "token"},
		dir:     "/var/run/secrets/kubernetes.io/serviceaccount",
	}, nil
}

func (c *Client) readKubeconfig() (*profile, error) {
	path, err := filepath.Abs(c.Kubeconfig)
	if err != nil {
		return nil, err
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var file kubeconfig
	if err := yaml.Unmarshal(text, &file); err != nil {
		return nil, err
	}
	chosen, err := find("context", file.Contexts, cmp.Or(c.Context, file.CurrentContext))
	if err != nil {
		return nil, err
	}
	where, err := find("cluster", file.Clusters, chosen.Context.Cluster)
	var who entry
	if err == nil && chosen.Context.User != "" {
		who, err = find("user", file.Users, chosen.Context.User)
	}
	return &profile{where.Cluster, who.User, filepath.Dir(path)}, err
}

func find(what string, list []entry, name string) (entry, error) {
	i := slices.IndexFunc(list, func(e entry) bool { return e.Name == name })
	if i < 0 {
		return entry{}, fmt.Errorf("no %s is named %q", what, name)
	}
	return list[i], nil
}

func (p *profile) access(ctx context.Context, cache *pluginCache) (*access, error) {
	server, err := url.Parse(p.Server)
	if err != nil || server.Host == "" || server.Scheme != "https" && server.Scheme != "http" {
		return nil, errors.New("the server is not a URL such as https://10.0.0.1:6443")
	}
	a := &access{server: server, proxy: http.ProxyFromEnvironment}
	if p.ProxyURL != "" {
		proxy, err := url.Parse(p.ProxyURL)
		if err != nil {
			return nil, errors.New("proxy-url is not a URL") // err would show its password
		}
		a.proxy = http.ProxyURL(proxy)
	}
	if server.Scheme == "http" { // like kubectl, it sends no credentials in plain text
		return a, nil
	}
	a.tls = &tls.Config{MinVersion: tls.VersionTLS12, ServerName: p.ServerName, InsecureSkipVerify: p.Insecure}
	ca, err := p.read(p.CAData, p.CAFile)
	if err != nil {
		return nil, fmt.Errorf("certificate-authority: %w", err)
	}
	if ca != nil {
		a.tls.RootCAs = x509.NewCertPool()
		if !a.tls.RootCAs.AppendCertsFromPEM(ca) {
			return nil, errors.New("certificate-authority has no certificate")
		}
	}
	who, err := p.credentials(ctx, cache, ca)
	if err != nil {
		return nil, err
	}
	a.token = who.Token
	if who.Cert != "" {
		pair, err := tls.X509KeyPair([]byte(who.Cert), []byte(who.Key))
		if err != nil {
			return nil, fmt.Errorf("client certificate: %w", err)
		}
		a.tls.Certificates = []tls.Certificate{pair}
	}
	return a, nil
}

func (p *profile) credentials(ctx context.Context, cache *pluginCache, ca []byte) (credentials, error) {
	if p.Username != "" || p.As != "" || p.AuthProvider.Name != "" {
		return credentials{}, errors.New("username, as and auth-provider are not supported; use a token, a certificate or exec")
	}
	token, tokenErr := p.read("", p.TokenFile)
	cert, certErr := p.read(p.CertData, p.CertFile)
	key, keyErr := p.read(p.KeyData, p.KeyFile)
	who := credentials{Token: cmp.Or(strings.TrimSpace(string(token)), p.Token), Cert: string(cert), Key: string(key)}
	if err := cmp.Or(tokenErr, certErr, keyErr); err != nil || p.Exec == nil || who.Token != "" || who.Cert != "" {
		return who, err
	}
	return cache.credentials(ctx, p, ca)
}

// read returns a value that is given in base64 or as a file, or nil.
func (p *profile) read(data, file string) ([]byte, error) {
	switch {
	case data != "":
		return base64.StdEncoding.DecodeString(data)
	case file != "":
		return os.ReadFile(p.path(file))
	}
	return nil, nil
}

func (p *profile) path(file string) string {
	if filepath.IsAbs(file) {
		return file
	}
	return filepath.Join(p.dir, file)
}

package kubeapi

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"reflect"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/longlock"
	"muster/probes/child"
)

// plugin is a program that prints credentials, such as those of EKS, GKE and AKS.
type plugin struct {
	APIVersion         string `yaml:"apiVersion"`
	Command            string
	Args               []string
	Env                []struct{ Name, Value string }
	ProvideClusterInfo bool `yaml:"provideClusterInfo"`
}

// execCredential is the input and the output of a plugin.
type execCredential struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Spec       struct {
		Interactive bool         `json:"interactive"`
		Cluster     *execCluster `json:"cluster,omitempty"`
	} `json:"spec"`
	Status credentials `json:"status,omitzero"`
}

type execCluster struct {
	Server     string `json:"server"`
	ServerName string `json:"tls-server-name,omitempty"`
	Insecure   bool   `json:"insecure-skip-tls-verify,omitempty"`
	CA         []byte `json:"certificate-authority-data,omitempty"`
	ProxyURL   string `json:"proxy-url,omitempty"`
}

// credentials say who sends a request.
type credentials struct {
	Token   string    `json:"token"`
	Cert    string    `json:"clientCertificateData"` // PEM
	Key     string    `json:"clientKeyData"`         // PEM
	Expires time.Time `json:"expirationTimestamp"`   // zero: when the server refuses them
}

const (
	pluginTimeout = 30 * time.Second
	// expiryMargin is how long credentials must still be valid when a request begins.
	expiryMargin = 10 * time.Second
)

// pluginCache holds a plugin's credentials until they expire, the server refuses them, or the kubeconfig changes.
type pluginCache struct {
	mu   longlock.Mutex // held while the plugin runs, so that concurrent requests run it once
	of   *profile       // nil: empty
	last credentials
}

func (c *pluginCache) forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.of = nil
}

func (c *pluginCache) credentials(ctx context.Context, p *profile, ca []byte) (credentials, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if reflect.DeepEqual(c.of, p) && (c.last.Expires.IsZero() || time.Until(c.last.Expires) > expiryMargin) {
		return c.last, nil
	}
	who, err := p.runPlugin(ctx, ca)
	if err != nil {
		return who, fmt.Errorf("plugin %s: %w", p.Exec.Command, err)
	}
	c.of, c.last = p, who
	return who, nil
}

func (p *profile) runPlugin(ctx context.Context, ca []byte) (credentials, error) {
	input := execCredential{APIVersion: p.Exec.APIVersion, Kind: "ExecCredential"}
	if p.Exec.ProvideClusterInfo {
		input.Spec.Cluster = &execCluster{Server: p.Server, ServerName: p.ServerName, Insecure: p.Insecure, CA: ca, ProxyURL: p.ProxyURL}
	}
	info, err := json.Marshal(input)
	if err != nil {
		return credentials{}, err
	}
	env := []string{"KUBERNETES_EXEC_INFO=" + string(info)}
	for _, v := range p.Exec.Env {
		env = append(env, v.Name+"="+v.Value)
	}
	program := p.Exec.Command
	if filepath.Base(program) != program { // a bare name is looked up in PATH
		program = p.path(program)
	}
	ctx, cancel := context.WithTimeout(ctx, pluginTimeout)
	defer cancel()
	var stdout bytes.Buffer
	stderr := &child.Tail{Keep: 4 << 10}
	exit, err := child.Run(ctx, child.Command{Args: append([]string{program}, p.Exec.Args...), Env: env, Stdout: &stdout, Stderr: stderr})
	if err != nil {
		return credentials{}, err
	}
	if !exit.Success() {
		return credentials{}, fmt.Errorf("%s: %s", exit, catalog.FirstLine(stderr.String()))
	}
	var output execCredential
	if json.Unmarshal(stdout.Bytes(), &output) != nil || output.APIVersion != input.APIVersion || output.Status.Token == "" && output.Status.Cert == "" {
		return credentials{}, fmt.Errorf("its output is not an ExecCredential of %s with a token or a certificate", input.APIVersion) // the output may hold secrets
	}
	return output.Status, nil
}

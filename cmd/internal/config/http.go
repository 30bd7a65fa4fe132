package config

import (
	"fmt"
	"math"
	"net/netip"
	"os"
	"regexp"
	"strings"

	"golang.org/x/net/http/httpguts"

	"muster/catalog"
)

func (b *builder) http() {
	c := &b.cfg.HTTP
	for i, host := range c.AllowedHosts {
		if _, err := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(host, "["), "]")); err == nil {
			continue // addresses are always allowed
		}
		if catalog.ValidHostName(strings.TrimPrefix(host, ".")) != nil {
			b.problem(fmt.Sprintf("http_config.allowed_hosts[%d]", i), "%q is not a host name, nor a dot and a domain", host)
		}
	}
	for i, prefix := range c.BlockEndpoints {
		if !strings.HasPrefix(prefix, "/") {
			b.problem(fmt.Sprintf("http_config.block_endpoints[%d]", i), "%q would block nothing: paths begin with \"/\"", prefix)
		}
	}
	b.responseHeaders()
	if v := c.ConsulVersion; v != "" && !semverPattern.MatchString(v) {
		b.problem("http_config.consul_version", "%q is not a version such as 1.21.0", v)
	}
	b.limits()
	b.ui()
}

func (b *builder) responseHeaders() {
	for _, name := range sortedKeys(b.cfg.HTTP.ResponseHeaders) {
		if value := b.cfg.HTTP.ResponseHeaders[name]; !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
			b.problem("http_config.response_headers."+name, "%.80q is not a valid header", name+": "+value)
		}
	}
}

// semverPattern matches a version of exactly three numbers.
var semverPattern = regexp.MustCompile(`^(0|[1-9]\d{0,5})(\.(0|[1-9]\d{0,5})){2}$`)

func (b *builder) limits() {
	c := &b.cfg.Limits
	b.connections(&c.HTTPMaxConnsPerClient, "limits.http_max_conns_per_client", -1)
	b.connections(&c.RPCMaxConnsPerClient, "limits.rpc_max_conns_per_client", math.MaxInt)
	if c.RPCHandshakeTimeout <= 0 {
		b.problem("limits.rpc_handshake_timeout", "must be more than 0")
	}
	if b.extra.KVMaxValueSize != catalog.MaxValueBytes {
		b.problem("limits.kv_max_value_size", "is %d and cannot be changed in this version", catalog.MaxValueBytes)
	}
}

// connections validates a connection limit and replaces 0 with noLimit.
func (b *builder) connections(n *int, key string, noLimit int) {
	switch {
	case *n < 0:
		b.problem(key, "%d is negative; 0 is no limit", *n)
	case *n == 0:
		*n = noLimit
	}
}

// ui merges the UI settings. ui and ui_dir override ui_config.
func (b *builder) ui() {
	c, o := &b.cfg, b.extra
	if !b.given("ui_dir") && o.UIConfig.Dir != "" {
		c.UIDir = o.UIConfig.Dir
	}
	switch {
	case b.given("ui"):
	case b.given("ui_config.enabled"):
		c.UI = o.UIConfig.Enabled
	case c.UIDir != "":
		c.UI = true
	}
	if c.UIDir != "" && !c.UI {
		b.warn("the UI is off, so its directory " + c.UIDir + " is not served")
	}
}

// uiDir checks that the UI directory exists.
func (b *builder) uiDir() {
	dir := b.cfg.UIDir
	if dir == "" || !b.cfg.UI {
		return
	}
	key := "ui_dir"
	if !b.given("ui_dir") {
		key = "ui_config.dir"
	}
	if info, err := os.Stat(dir); err != nil || !info.IsDir() {
		b.problem(key, "%q is not a directory that can be read", dir)
	}
}

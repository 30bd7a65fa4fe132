package resolve_test

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/dns/resolve"
)

func TestValidate(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*resolve.Config)
		fields string // of the problems, joined by blanks
	}{
		"default":         {func(*resolve.Config) {}, ""},
		"zero":            {func(c *resolve.Config) { *c = resolve.Config{Limits: c.Limits} }, "domain datacenter dns_config.recursor_timeout dns_config.recursor_strategy"},
		"addresses":       {func(c *resolve.Config) { c.Addrs = []string{"127.0.0.1:0", "localhost:53"} }, "addrs[1]"},
		"domain":          {func(c *resolve.Config) { c.Domain = "a..b" }, "domain"},
		"alt is domain":   {func(c *resolve.Config) { c.AltDomain = "CONSUL." }, "alt_domain"},
		"alt below":       {func(c *resolve.Config) { c.AltDomain = "x.consul" }, ""},
		"alt hides":       {func(c *resolve.Config) { c.AltDomain = "a.service.consul" }, "alt_domain"},
		"alt hides dc":    {func(c *resolve.Config) { c.AltDomain = "dc1.consul" }, "alt_domain"},
		"domain hides":    {func(c *resolve.Config) { c.Domain, c.AltDomain = "node.corp", "corp" }, "alt_domain"},
		"negative":        {func(c *resolve.Config) { c.ARecordLimit, c.UDPAnswerLimit, c.NodeTTL = -1, -1, -1 }, "dns_config.node_ttl dns_config.a_record_limit dns_config.udp_answer_limit"},
		"ttl too long":    {func(c *resolve.Config) { c.NodeTTL = 70 * 365 * 24 * time.Hour }, "dns_config.node_ttl"},
		"least over most": {func(c *resolve.Config) { c.MinServiceTTL = 2 * time.Hour }, "dns_config.min_service_ttl"},
		"bounds":          {func(c *resolve.Config) { c.MinServiceTTL, c.MaxServiceTTL = -1, 70*365*24*time.Hour }, "dns_config.min_service_ttl dns_config.max_service_ttl"},
		"record":          {func(c *resolve.Config) { c.Records = []string{"www A 192.0.2.1", "www A x"} }, "dns_records[1]"},
		"star inside":     {func(c *resolve.Config) { c.ServiceTTL = map[string]time.Duration{"a*b": 1} }, "dns_config.service_ttl.a*b"},
		"soa":             {func(c *resolve.Config) { c.SOA.MinTTL = 1 << 31 }, "dns_config.soa.min_ttl"},
		"recursors": {func(c *resolve.Config) {
			c.Recursors = []string{"1.1.1.1", "[::1]:53", "::1", "a resolver", "1.1.1.1:0"}
		}, "recursors[3] recursors[4]"},
		"recursor cache":   {func(c *resolve.Config) { c.RecursorCache = -1 }, "dns_config.recursor_cache_bytes"},
		"networks":         {func(c *resolve.Config) { c.RecursorNetworks = []netip.Prefix{{}} }, "dns_config.recursor_networks"},
		"reverse networks": {func(c *resolve.Config) { c.ReverseNetworks = prefixes("10.0.0.0/9", "2001:db8::/36", "2001:db8::/33") }, "dns_config.reverse_networks[0] dns_config.reverse_networks[2]"},
		"rates": {func(c *resolve.Config) {
			c.RateLimit, c.RateLimitErrors, c.RateLimitSlip, c.RateLimitExempt = -1, 1<<30, -1, []netip.Prefix{{}}
		},
			"dns_config.rate_limit_exempt dns_config.rate_limit dns_config.rate_limit_errors dns_config.rate_limit_slip"},
		"limits": {func(c *resolve.Config) { c.Limits.Idle, c.Limits.Forwards = 0, c.Limits.InFlight }, "limits.idle limits.forwards"},
	} {
		cfg := resolve.DefaultConfig()
		c.change(&cfg)
		var fields []string
		for _, p := range cfg.Validate() {
			fields = append(fields, p.Field)
		}
		if got := strings.Join(fields, " "); got != c.fields {
			t.Errorf("%s: problems with %q, want %q", name, got, c.fields)
		}
		if _, err := resolve.NewResolver(cfg); (err == nil) != (c.fields == "") || err != nil && catalog.CodeOf(err) != catalog.Invalid {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func prefixes(texts ...string) []netip.Prefix {
	var out []netip.Prefix
	for t := range slices.Values(texts) {
		out = append(out, netip.MustParsePrefix(t))
	}
	return out
}

func TestIsSigner(t *testing.T) {
	transfer := resolve.Transfer{
		Networks: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")},
		Signers:  []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24"), netip.MustParsePrefix("fe80::/10")},
	}
	for address, want := range map[string]bool{
		"192.0.2.53": true, "::ffff:192.0.2.53": true, "fe80::1%eth0": true, "192.0.3.53": false, "10.0.0.1": false,
	} {
		if got := transfer.IsSigner(netip.MustParseAddr(address)); got != want {
			t.Errorf("IsSigner(%s) = %v, want %v", address, got, want)
		}
	}
}

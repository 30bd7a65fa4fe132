package config

import "fmt"

// dns validates the DNS server's settings. It leaves out the listen addresses, which are validated under their own
// keys.
func (b *builder) dns() {
	for i, r := range b.cfg.DNS.Recursors {
		key := fmt.Sprintf("recursors[%d]", i)
		b.cfg.DNS.Recursors[i] = b.unbracket(key, r)
		b.hintPort(key, r, "5353", "8600")
	}
	c := b.cfg.DNSConfig()
	if c.PreferLocal && c.Locality.Region == "" {
		b.warn("dns_config.prefer_local does nothing without locality.region")
	}
	c.Addrs = nil
	for _, p := range c.Validate() {
		b.problem(p.Field, "%s", p.Message)
	}
}

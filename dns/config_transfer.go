package dns

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"muster/catalog"
)

// Transfer says who may transfer the zones and who gets NOTIFY messages. A TSIG key that allows transfers works from
// any address.
type Transfer struct {
	// Networks may transfer the zones without a key.
	Networks []netip.Prefix `key:"networks"`
	// Secondaries are the servers that the leader notifies of changes, "ip" or "ip:port". They need a key unless they
	// are in Networks.
	Secondaries []string `key:"secondaries"`
	// Key names the TSIG key that signs NOTIFY messages and SOA queries to secondaries. If it is empty, they are not
	// signed.
	Key string `key:"key"`
	// NameServers are names of secondaries, added to the NS records of all zones. A name in our zones must resolve.
	NameServers []string `key:"name_servers"`
	// Signers are secondaries that sign the zones themselves. While DNSSEC is on, only they may transfer.
	Signers []netip.Prefix `key:"signers"`
}

// SecondaryAddrs returns the addresses of the secondaries, in the order of the configuration.
func (t *Transfer) SecondaryAddrs() []netip.AddrPort {
	var out []netip.AddrPort
	for _, text := range t.Secondaries {
		if a, err := secondaryAddr(text); err == nil {
			out = append(out, a)
		}
	}
	return out
}

func secondaryAddr(text string) (netip.AddrPort, error) {
	if a, err := netip.ParseAddr(strings.Trim(text, "[]")); err == nil {
		return netip.AddrPortFrom(a, 53), nil
	}
	return netip.ParseAddrPort(text)
}

func (c *Config) validateTransfer(p *problems) {
	const table = "dns_config.transfer."
	for i, text := range c.Transfer.Secondaries {
		if a, err := secondaryAddr(text); err != nil || a.Port() == 0 || a.Addr().IsUnspecified() {
			p.add(fmt.Sprintf(table+"secondaries[%d]", i), "%q is neither an IP address nor one with a port", text)
		} else if slices.Contains(c.Transfer.Secondaries[:i], text) {
			p.add(fmt.Sprintf(table+"secondaries[%d]", i), "%q is listed twice", text)
		}
	}
	for i, name := range c.Transfer.NameServers {
		field := fmt.Sprintf(table+"name_servers[%d]", i)
		if err := catalog.ValidHostName(strings.TrimSuffix(name, ".")); err != nil {
			p.add(field, "%v", err)
			continue
		}
		zones := c.domains()
		labels := splitName(originOf(name))
		z := zoneAmong(zones, labels)
		if z == nil {
			continue
		}
		below := texts(labels[:len(labels)-len(z.labels)])
		if parseName(below).form == formNode {
			continue
		}
		records, _ := c.statics(zones)
		if !slices.ContainsFunc(records, func(r staticRecord) bool { return r.zone == z && staticKey(r.labels) == staticKey(below) }) {
			p.add(field, "%q does not resolve: give it an address in dns_records, or name one outside %s", name, z.origin)
		}
	}
}

// ZoneSettings returns a checksum of each setting that affects the zones' content.
func (c *Config) ZoneSettings() catalog.ZoneSettings {
	sorted := func(texts []string, as func(string) string) []string {
		out := make([]string, len(texts))
		for i, t := range texts {
			out[i] = as(t)
		}
		slices.Sort(out)
		return out
	}
	same := func(t string) string { return t }
	ttls := map[string]uint32{}
	for name, ttl := range c.ServiceTTL {
		ttls[catalog.Fold(name)] = seconds(ttl)
	}
	alt := ""
	if c.AltDomain != "" {
		alt = originOf(c.AltDomain)
	}
	networks := make([]string, len(c.ReverseNetworks))
	for i, n := range c.ReverseNetworks {
		networks[i] = n.Masked().String()
	}
	s := catalog.ZoneSettings{Sums: map[string]string{}, OnlyPassing: c.OnlyPassing, Meta: len(c.ServiceMetaTXT) > 0}
	for key, value := range map[string]any{
		"domain": originOf(c.Domain), "alt_domain": alt, "datacenter": catalog.Fold(c.Datacenter), "dns_records": sorted(c.Records, same),
		"dns_config.node_ttl": seconds(c.NodeTTL), "dns_config.service_ttl": ttls, "dns_config.min_service_ttl": seconds(c.MinServiceTTL),
		"dns_config.max_service_ttl": seconds(c.MaxServiceTTL), "dns_config.soa": c.SOA, "dns_config.only_passing": c.OnlyPassing,
		"dns_config.service_meta_txt": sorted(c.ServiceMetaTXT, same), "dns_config.reverse_networks": sorted(networks, same),
		"dns_config.transfer.name_servers": sorted(c.Transfer.NameServers, originOf),
	} {
		text, err := json.Marshal(value)
		if err != nil {
			panic("dns: a setting has no text: " + err.Error())
		}
		sum := sha256.Sum256(text)
		s.Sums[key] = hex.EncodeToString(sum[:6])
	}
	return s
}

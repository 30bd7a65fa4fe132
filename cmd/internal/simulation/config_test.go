package simulation

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"time"

	mdns "github.com/miekg/dns"

	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/plan"
	"muster/consensus/certs"
)

// mark starts every secret, so that one search finds all of them. It has the form of the start of a UUID.
const mark = "5ec2e75e-c2e7"

var (
	managementToken = secret("management")
	updateKey       = base64.StdEncoding.EncodeToString([]byte(secret("updates")))
)

func gossipKey(n int) string {
	return base64.StdEncoding.EncodeToString([]byte(secret(fmt.Sprint("gossip", n))[:32]))
}

func secret(name string) string {
	sum := sha256.Sum256([]byte(name))
	return fmt.Sprintf("%s-%x-%x-%x", mark, sum[:2], sum[2:4], sum[4:10])
}

const revocableAccessor = "00000000-0000-4000-8000-00000000000a"

var recursorAddr = netip.MustParseAddrPort("10.0.9.53:53")

func (c *cluster) caFile() string { return filepath.Join(c.dir, "ca.pem") }

func (c *cluster) createCA() {
	if !c.TLS {
		return
	}
	pem, err := certs.NewAuthority(certs.AuthorityOptions{Lifetime: 2 * certLifetime})
	must(err)
	key := filepath.Join(c.dir, "ca-key.pem")
	must(pem.Save(c.caFile(), key))
	c.ca, err = certs.ReadAuthority(c.caFile(), key)
	must(err)
}

const certLifetime = 365 * 24 * time.Hour

// writeConfig writes an agent's configuration. What it does not name has the default.
func (c *cluster) writeConfig(h *host) {
	must(os.MkdirAll(h.configDir(), 0o700))
	dns := object{"prefer_local": h.PreferLocal, "only_passing": h.OnlyPassing, "a_record_limit": h.Limit}
	dns["prefer_reachable"] = h.PreferReachable
	cfg := object{"bind_addr": h.bindAddr(), "dns_config": dns}
	if h.Zone != "" {
		cfg["locality"] = object{"region": "eu", "zone": h.Zone}
	}
	if h.Rack != "" {
		cfg["node_meta"] = object{"rack": h.Rack}
	}
	if h.Record != "" {
		cfg["dns_records"] = []string{"www A " + h.Record}
	}
	if h.Server && c.ShortLog {
		cfg["raft_snapshot_threshold"], cfg["raft_trailing_logs"], cfg["raft_snapshot_interval"] = 40, 10, "2s"
	}
	if h.Server && c.Transfers {
		transfer := object{"networks": []string{"127.0.0.0/8"}, "signers": []string{"127.0.0.0/8", "10.0.9.0/24"}}
		if h.homeServer() {
			transfer["secondaries"] = []string{secondaryAddr.String()}
		}
		dns["transfer"] = transfer
		dns["reverse_networks"] = []string{reverseNetwork}
		dns["service_meta_txt"] = []string{"version"}
	}
	if c.Recursors {
		cfg["recursors"] = []string{recursorAddr.String()}
	}
	if h.CopiesPods {
		cfg["kubernetes"] = h.kubernetesConfig()
	}
	if !c.Enrolled {
		c.configureByHand(h, cfg)
	} else if h.Server {
		cfg["enrolment"] = object{"certificate_lifetime": enrolledLifetime.String()}
	}
	c.writePermissions(h)
	// The name sorts after that of the file from enroll, and so overrides it.
	must(os.WriteFile(filepath.Join(h.configDir(), "host.json"), []byte(jsonOf(cfg)), 0o600))
}

// configureByHand adds the keys that init and enroll would write.
func (c *cluster) configureByHand(h *host, cfg object) {
	cfg["node_name"], cfg["datacenter"], cfg["server"] = h.Node, h.Datacenter, h.Server
	var join []string
	for n := range maxServers {
		if moved := c.named(fmt.Sprint("s", n+1)); moved != nil {
			join = append(join, moved[0].Address)
		} else if n < c.Servers || c.everAdded(n+1) {
			join = append(join, addressOf("s", n+1).String())
		}
	}
	if c.JoinByName && h.Datacenter == model.Home {
		c.joinName.Store(new(join))
		join = []string{"servers.example"}
	}
	switch {
	case h.Datacenter != model.Home:
		cfg["bootstrap_expect"], cfg["retry_join_wan"] = 1, join
	case h.Server && c.Servers == 1 && h.Label != "s1":
		cfg["retry_join"] = join // with bootstrap_expect 1 it could start a cluster of its own
	case h.Server && c.hasNumber(h):
		cfg["bootstrap_expect"], cfg["retry_join"] = c.Servers, join
	default:
		cfg["retry_join"] = join
	}
	if h.homeServer() && c.Remote {
		cfg["retry_join_wan"] = []string{addressOf("r", 1).String()}
	}
	if c.GossipKey {
		cfg["encrypt"] = c.gossipKey
	}
	if c.ACL && !h.open() {
		tokens := object{"agent": secret(h.Label), "config_file_service_registration": secret("services"), "replication": secret("replication")}
		if h.Server {
			tokens["initial_management"] = managementToken
		}
		cfg["acl"] = object{"enabled": true, "default_policy": "deny", "tokens": tokens}
	}
	if c.TLS {
		cfg["tls"], cfg["ports"] = object{"defaults": c.issueCert(h)}, object{"dns_tls": 853}
	}
}

// hasNumber reports whether a server has bootstrap_expect.
func (c *cluster) hasNumber(h *host) bool {
	n, err := strconv.Atoi(h.Label[1:])
	must(err)

	return c.Unnumbered == 0 || (n > c.Unnumbered && n <= c.Servers)
}

// everAdded reports whether the server with this number has been installed.
func (c *cluster) everAdded(n int) bool {
	_, err := os.Stat(filepath.Join(c.dir, fmt.Sprint("s", n)))
	return err == nil
}

func (c *cluster) issueCert(h *host) object {
	cert, key := filepath.Join(h.dir, "cert.pem"), filepath.Join(h.dir, "key.pem")
	if _, err := os.Stat(cert); err != nil {
		role := certs.RoleClient
		if h.Server {
			role = certs.RoleServer
		}
		pem, err := c.ca.Issue(certs.IssueOptions{Role: role, Datacenter: h.Datacenter, Domain: "consul", Lifetime: certLifetime})
		must(err)
		must(pem.Save(cert, key))
	}
	return object{"ca_file": c.caFile(), "cert_file": cert, "key_file": key, "verify_incoming": true, "verify_server_hostname": true}
}

// maxServers limits how many servers a run ever has.
const maxServers = 10

// createTokens creates all tokens of a datacenter, also those of servers that are added later.
func (c *cluster) createTokens(at *host) {
	if !c.ACL {
		return
	}
	at.insist("PUT", "/v1/acl/policy", jsonOf(object{"Name": "services", "Rules": `
		service_prefix "" { policy = "write" }
		key_prefix "held/" { policy = "read" }
		session_prefix "" { policy = "read" }`}))
	at.insist("PUT", "/v1/acl/policy", jsonOf(object{"Name": "public", "Rules": `
		service_prefix "" { policy = "read" }
		node_prefix "" { policy = "read" }
		session_prefix "" { policy = "read" }
		agent_prefix "" { policy = "read" }
		key_prefix "keys/" { policy = "read" }`}))
	create := func(name string, token object) {
		token["SecretID"] = secret(name)
		at.insist("PUT", "/v1/acl/token", jsonOf(token))
	}
	policy := func(name string) []object { return []object{{"Name": name}} }
	create("services", object{"Policies": policy("services")})
	create("revocable", object{"Policies": policy("services"), "AccessorID": revocableAccessor})
	at.insist("PUT", "/v1/acl/policy", jsonOf(object{"Name": "kubernetes", "Rules": kubernetesRules}))
	create("kubernetes", object{"Policies": policy("kubernetes")})
	create("greedy", object{"Policies": policy("global-management")})
	at.insist("PUT", "/v1/acl/token", jsonOf(object{"SecretID": guestToken, "Policies": policy("public")}))
	c.createDNSTokens(at)
	if c.Enrolled {
		return
	}
	at.insist("PUT", "/v1/acl/policy", jsonOf(object{"Name": "keyring", "Rules": `keyring = "write"`}))
	create("replication", object{"Policies": append(policy("builtin/global-read-only"), policy("keyring")...)})
	nodes := []string{"r1"}
	if at.Datacenter == model.Home {
		nodes = nil
		for n := range maxServers {
			nodes = append(nodes, fmt.Sprint("s", n+1))
		}
		for n := range c.Clients {
			nodes = append(nodes, fmt.Sprint("c", n+1))
		}
	}
	for _, node := range nodes {
		create(node, object{"NodeIdentities": []object{
			{"NodeName": node, "Datacenter": at.Datacenter}, {"NodeName": otherName(node), "Datacenter": at.Datacenter},
		}})
	}
}

// anchor is an external instance that no step changes.
const anchor = "anchor-catalog-ttl"

// prepareZone creates what exists before the first step, and must therefore never be missing.
func (c *cluster) prepareZone(at *host) {
	at.insist("PUT", "/v1/kv/private/password", secret("password"))
	at.insist("PUT", "/v1/dns/key/updates", jsonOf(object{"Names": []string{"*.dhcp"}, "Secret": updateKey}))
	r := c.newRegistration(plan.Step{Instance: anchor})
	at.insist("PUT", "/v1/catalog/register", r.forCatalog(model.Passing))
	c.world.External(model.Done, r.nodeAddress, r.Definition, model.Passing)
	if !c.Signing {
		return
	}
	type zones struct {
		Zones []struct{ Anchors []struct{ DNSKEY string } }
	}
	at.insist("PUT", "/v1/operator/dnssec", `{"Action":"enable"}`)
	signed, err := decode[zones](at.insist("GET", "/v1/operator/dnssec", ""))
	must(err)
	key, err := mdns.NewRR("consul. DNSKEY " + signed.Zones[0].Anchors[0].DNSKEY)
	must(err)
	c.zoneKey = key.(*mdns.DNSKEY)
}

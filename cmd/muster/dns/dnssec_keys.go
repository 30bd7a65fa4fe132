package dns

import (
	"crypto/ecdsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/catalog/client"
	"muster/catalog/zonekeys"
	"muster/cmd/muster/console"
)

func (s *commandSet) dnssecExportCommand() *cli.Command {
	return &cli.Command{
		Name:  "export",
		Usage: "print the keys with their private parts",
		Description: "For `muster dnssec import` in another datacenter with the same domain. Anyone with the keys can forge answers.\n" +
			"With -bind, write them to files for name servers that sign the zones themselves: BIND, and Knot DNS with `keymgr ZONE import-bind`.",
		Flags: console.AgentFlags(&cli.StringFlag{Name: "bind", Usage: "write K*.key and K*.private for each zone to `DIR`"}, console.DatacenterFlag()),
		Action: s.AgentAction(func(c *cli.Context, agent *client.Client) error {
			q := client.Query{Datacenter: c.String("datacenter")}
			set, err := agent.ExportZoneKeys(c.Context, q)
			if err != nil {
				return err
			}
			dir := c.String("bind")
			if dir == "" {
				out := json.NewEncoder(s.Stdout)
				out.SetIndent("", "  ")
				return out.Encode(set)
			}
			status, err := agent.DNSSEC(c.Context, q)
			if err != nil {
				return err
			}
			for _, z := range status.Zones {
				for i := range set.Keys {
					if k := &set.Keys[i]; k.State != zonekeys.Revoked {
						if err := writeBindKey(dir, z.Name, k); err != nil {
							return err
						}
					}
				}
			}
			return nil
		}),
	}
}

// writeBindKey writes a key as the two files that dnssec-keygen creates.
func writeBindKey(dir, zone string, k *zonekeys.Key) error {
	parsed, err := x509.ParsePKCS8PrivateKey(k.Private)
	if err != nil {
		return errors.New("the agent sent a private key that is not in PKCS #8")
	}
	private, ok := parsed.(*ecdsa.PrivateKey)
	if !ok {
		return errors.New("the agent sent a private key that is not one of ECDSA P-256")
	}
	number, err := private.Bytes()
	if err != nil {
		return fmt.Errorf("encode the key: %w", err)
	}
	stamp := k.Created.UTC().Format("20060102150405")
	base := filepath.Join(dir, fmt.Sprintf("K%s+013+%05d", strings.ReplaceAll(zone, "/", "%2F"), k.Tag()))
	public := fmt.Sprintf("%s IN DNSKEY 257 3 13 %s\n", zone, base64.StdEncoding.EncodeToString(k.Public))
	if err := os.WriteFile(base+".key", []byte(public), 0o644); err != nil {
		return err
	}
	secret := fmt.Sprintf("Private-key-format: v1.3\nAlgorithm: 13 (ECDSAP256SHA256)\nPrivateKey: %s\nCreated: %s\nPublish: %s\nActivate: %s\n",
		base64.StdEncoding.EncodeToString(number), stamp, stamp, stamp)
	return os.WriteFile(base+".private", []byte(secret), 0o600)
}

func (s *commandSet) dnssecImportCommand() *cli.Command {
	return &cli.Command{
		Name:      "import",
		Usage:     "sign the zones with the keys of another datacenter",
		ArgsUsage: "FILE",
		Description: "FILE contains the output of `muster dnssec export` there; - is standard input. The keys replace those in use. " +
			"During a rollover, import them within a day after its start, before the new key starts to sign.",
		Flags: console.AgentFlags(console.DatacenterFlag()),
		Action: func(c *cli.Context) error {
			if err := console.CheckArgs(c, 1, 1, "the file with the keys"); err != nil {
				return err
			}
			keys, err := s.ReadFile(c.Args().First())
			if err != nil {
				return err
			}
			agent, err := s.Agent(c)
			if err != nil {
				return err
			}
			if err := agent.ImportZoneKeys(c.Context, []byte(keys), c.String("datacenter")); err != nil {
				return err
			}
			fmt.Fprintln(s.Stdout, "The DNS zones are signed with the imported keys.")
			return nil
		},
	}
}

package enroll

import (
	"bufio"
	"cmp"
	"crypto"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"
	"golang.org/x/term"

	"muster/catalog"
	"muster/cmd/muster/console"
	"muster/consensus/enroll"
	"muster/consensus/gossip"
)

// useSnapshot changes the origin of a new cluster into that of the cluster in -snapshot.
func (s *commandSet) useSnapshot(c *cli.Context, h *host, from *origin) error {
	file, err := os.Open(c.String("snapshot"))
	if err != nil {
		return err
	}
	defer file.Close()
	r, err := enroll.OpenRecovery(file)
	if err != nil {
		return fmt.Errorf("%s: %w", file.Name(), err)
	}
	if c.IsSet("datacenter") && !catalog.EqualFold(c.String("datacenter"), r.Meta.Datacenter) {
		return console.Usagef(c, "the snapshot is of the datacenter %q, and its hosts accept no other: remove -datacenter", r.Meta.Datacenter)
	}
	if zone, dns := r.Zone(), h.before.DNSConfig(); zone != nil && slices.Contains(zone.Settings.Differing(dns.ZoneSettings()), "domain") && len(zone.Settings.Sums) > 0 {
		return fmt.Errorf("the snapshot's cluster has another domain than %q, and its hosts accept no other: give -domain the value in their %s", dns.Domain, console.SettingsFile)
	}
	if earlier, err := h.data.Open(enroll.SeedFile); err == nil {
		defer earlier.Close()
		fmt.Fprintln(h.out, "This run replaces the last one, whose invitations no longer work. The hosts that it revoked stay revoked.")
		if err := r.KeepRevocations(earlier); err != nil {
			return fmt.Errorf("%s: %w", earlier.Name(), err)
		}
	}

	original, err := r.FindOriginal(c.Context, s.dial)
	if err != nil {
		return err
	}
	if original.Runs {
		err = copyCluster(c, h, r, from, original.Servers)
	} else {
		err = s.replaceCluster(c, h, from, original.Servers)
	}
	if err != nil {
		return err
	}

	if err := s.reviewHosts(c, h, r); err != nil {
		return err
	}
	from.found = func(i enroll.Issuer, node string, key crypto.Signer, addr string) (enroll.Founding, error) {
		return r.Found(i, node, key, addr, h.managementToken())
	}
	from.file, from.cluster.Datacenter = enroll.SeedFile, r.Meta.Datacenter
	return nil
}

// replaceCluster gives an origin the gossip keys of the lost cluster, so that its clients can return.
func (s *commandSet) replaceCluster(c *cli.Context, h *host, from *origin, survivors []string) (err error) {
	for _, addr := range survivors {
		fmt.Fprintf(h.out, "The former server at %s still runs. Stop it, because the clients stay with it until then.\n", addr)
	}

	join := fmt.Sprintf("%s%s join %s", s.Sudo(), s.Name, h.before.AdvertiseAddr)
	from.result = "%s is the first %s of %s again. Its former servers and invitations are revoked.\n" +
		"Stop every former server that still runs, including any that joined after the snapshot, because clients stay with it.\n" +
		"Clients that know this address then return by themselves. For all others, run `" + join + "` on one of them."

	from.cluster.GossipKeys, err = h.survivingKeys(c.String("gossip-key-file"))
	return err
}

// copyCluster lets an origin keep its new gossip key, which separates it from the original's running servers.
func copyCluster(c *cli.Context, h *host, r *enroll.Recovery, from *origin, running []string) error {
	if file := c.String("gossip-key-file"); file != "" { // a rehearsal should find out that the saved key is unusable
		if _, err := h.survivingKeys(file); err != nil {
			return err
		}
	}

	where := strings.Join(running, ", ")
	fmt.Fprintf(h.out, "The snapshot's cluster still runs at %s, so this host gets a separate copy of it.\n", where)
	from.isCopy = true
	from.result = "%s is the first %s of a copy of %s. The copy has a new gossip key, so the original's hosts cannot join it.\n" +
		"To replace the original instead, stop its servers and this agent, empty this host's data directory, " +
		"and repeat this command with -gossip-key-file."
	return r.ForgetLinkedServers()
}

// survivingKeys returns the gossip keys in a file. Without one, it takes those that are left on this host.
func (h *host) survivingKeys(file string) ([][]byte, error) {
	if file == "" && h.data.has(keyringFile) {
		file = filepath.Join(h.data.Name(), keyringFile)
	}
	text := []byte(h.earlier.Encrypt)
	switch {
	case file != "":
		var err error
		if text, err = os.ReadFile(file); err != nil {
			return nil, withSudoHint(err)
		}
	case len(text) == 0:
		return nil, fmt.Errorf("a snapshot has no gossip key: copy %s from a surviving host, and name it with -gossip-key-file. If no host is left, name a file with the output of `muster keygen`",
			filepath.Join(console.DataDir, keyringFile))
	default:
		fmt.Fprintf(h.out, "The gossip key is the one in %s. If it was changed since this host enrolled, use -gossip-key-file.\n", console.SettingsFile)
	}
	if key, err := base64.StdEncoding.DecodeString(strings.TrimSpace(string(text))); err == nil && slices.Contains([]int{16, 24, 32}, len(key)) {
		return [][]byte{key}, nil
	}
	keys, err := gossip.ReadKeyring(file)
	if err != nil {
		return nil, fmt.Errorf("%s holds neither a gossip key nor a keyring: %w", cmp.Or(file, console.SettingsFile), err)
	}
	return keys, nil
}

// reviewHosts lists the hosts that the snapshot admits again, and revokes those that the operator names.
func (s *commandSet) reviewHosts(c *cli.Context, h *host, r *enroll.Recovery) error {
	in, isFile := s.Stdin.(*os.File)
	lines := bufio.NewReader(s.Stdin)
	for revoke := c.StringSlice("revoke"); ; {
		for _, node := range revoke {
			if err := r.Revoke(node); err != nil {
				return fmt.Errorf("%w, and nothing was changed", err)
			}
		}
		rows := [][]string{{"Node", "Enrolled"}}
		for _, host := range r.Clients() {
			rows = append(rows, []string{console.Cell(host.Node), host.Enrolled.Format(time.RFC3339)})
		}
		if len(rows) == 1 {
			return nil
		}
		fmt.Fprintf(h.out, "The snapshot of %s admits these hosts, even if they were revoked later:\n", r.Meta.Created.UTC().Format(time.RFC3339))
		console.Table(h.out, rows)
		if !isFile || !term.IsTerminal(int(in.Fd())) {
			fmt.Fprintln(h.out, "To keep one out, repeat this command with -revoke NODE before the agent starts. Afterwards, use `muster host revoke`.")
			return nil
		}
		fmt.Fprint(s.Stderr, "Name the hosts to revoke, or press Enter to admit them all: ")
		line, err := lines.ReadString('\n')
		if err != nil {
			return fmt.Errorf("read the answer: %w", err)
		}
		if revoke = strings.Fields(strings.ReplaceAll(line, ",", " ")); len(revoke) == 0 {
			return nil
		}
	}
}

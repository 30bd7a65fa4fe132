package dns

import (
	"crypto/ecdsa"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"muster/catalog/api"
	"muster/catalog/zonekeys"
)

// writeBindKeys writes the keys that are not revoked to a directory, once for each zone.
func writeBindKeys(dir string, zones []api.DNSSECZone, set *zonekeys.Set) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	keys := slices.DeleteFunc(slices.Clone(set.Keys), func(k zonekeys.Key) bool { return k.State == zonekeys.Revoked })
	for _, z := range zones {
		for i := range keys {
			if err := writeBindKey(dir, z.Name, keys, i); err != nil {
				return err
			}
		}
	}
	return nil
}

// writeBindKey writes keys[i] as the three files that BIND keeps for a key of a dnssec-policy. The oldest key is first.
func writeBindKey(dir, zone string, keys []zonekeys.Key, i int) error {
	k := &keys[i]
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
	if err := os.WriteFile(base+".state", []byte(bindKeyState(keys, i, stamp)), 0o644); err != nil {
		return err
	}
	secret := fmt.Sprintf("Private-key-format: v1.3\nAlgorithm: 13 (ECDSAP256SHA256)\nPrivateKey: %s\nCreated: %s\nPublish: %s\nActivate: %s\n",
		base64.StdEncoding.EncodeToString(number), stamp, stamp, stamp)
	return os.WriteFile(base+".private", []byte(secret), 0o600)
}

// bindKeyState returns the .state file of keys[i]. Without one, BIND takes the key for one that signs only the DNSKEY
// set. Its default policy has no use for that, so it retires the key and makes its own.
//
// BIND keeps both keys of a rollover only if each names the other.
func bindKeyState(keys []zonekeys.Key, i int, stamp string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "; State of key %d.\n", keys[i].Tag()) // BIND rejects a file that does not start with a comment
	b.WriteString("Algorithm: 13\nLength: 256\nLifetime: 0\nKSK: yes\nZSK: yes\n")
	if i > 0 {
		fmt.Fprintf(&b, "Predecessor: %d\n", keys[i-1].Tag())
	}
	if i+1 < len(keys) {
		fmt.Fprintf(&b, "Successor: %d\n", keys[i+1].Tag())
	}
	fmt.Fprintf(&b, "Generated: %s\nPublished: %[1]s\nActive: %[1]s\nGoalState: omnipresent\n", stamp)
	for _, record := range []string{"DNSKEY", "KRRSIG", "ZRRSIG", "DS"} {
		fmt.Fprintf(&b, "%sChange: %s\n%[1]sState: omnipresent\n", record, stamp)
	}
	return b.String()
}

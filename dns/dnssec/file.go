package dnssec

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/miekg/dns"

	"muster/catalog/pkg/checkedjson"
)

// fileVersion is the version of [signatureFile].
const fileVersion = 1

// signatureFile is a saved cache. It is stored as JSON after a line with its checksum.
type signatureFile struct {
	Version int
	Sets    []savedSet // least recently used first
}

type savedSet struct {
	Key       []byte
	Synthetic bool `json:",omitempty"`
	// Message is a DNS message. The answer section has the signatures, and the authority section the SOA record of a
	// set with AnySerial.
	Message []byte
	// Signer is a hash of the public key that signed the set. The DNSKEY set has none, and older releases neither
	// write nor read it.
	Signer keyID `json:",omitempty"`
}

// Save writes the signatures that are still valid to a file, if any were added since the last call.
func (b *SignatureCache) Save(path string, now time.Time) error {
	type entry struct {
		key       SetKey
		synthetic bool
		*Signed
	}
	var entries []entry
	b.mu.Lock()
	if b.unsaved {
		for _, synthetic := range []bool{false, true} {
			g := b.partition(synthetic)
			for key, s := range g.old {
				if g.young[key] == nil {
					entries = append(entries, entry{key, synthetic, s})
				}
			}
			for key, s := range g.young {
				entries = append(entries, entry{key, synthetic, s})
			}
		}
	}
	b.unsaved = false
	b.mu.Unlock()
	if entries == nil {
		return nil
	}
	file := signatureFile{Version: fileVersion}
	for _, e := range entries {
		if !now.Before(e.expires) {
			continue
		}
		msg, err := (&dns.Msg{Compress: true, Answer: e.Signatures, Ns: e.Records}).Pack()
		if err != nil {
			return fmt.Errorf("encode a signature: %w", err)
		}
		file.Sets = append(file.Sets, savedSet{e.key[:], e.synthetic, msg, e.signer})
	}
	err := checkedjson.Write(path, file)
	if err != nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.unsaved = true
	}
	return err
}

// Restore adds the signatures of a file that Save has written. A missing file is no error.
func (b *SignatureCache) Restore(path string) error {
	var file signatureFile
	err := checkedjson.Read(path, &file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if file.Version != fileVersion {
		return fmt.Errorf("the file has version %d, and this release reads version %d", file.Version, fileVersion)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for i, s := range file.Sets {
		m := new(dns.Msg)
		if len(s.Key) != len(SetKey{}) || m.Unpack(s.Message) != nil || !allSignatures(m.Answer) {
			return fmt.Errorf("entry %d is invalid", i)
		}
		b.partition(s.Synthetic).store(SetKey(s.Key), newSigned(m.Ns, m.Answer, s.Signer))
	}
	return nil
}

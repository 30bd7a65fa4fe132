package gossip

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"muster/catalog/pkg/atomicfile"
)

const membersFileName = "members.json"

// saveInterval returns the least time between two writes of members.json. It grows with the file, so that saving stays
// cheap while many members change.
func (t *memberTable) saveInterval() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return min(max(2*time.Second, time.Duration(len(t.byName))*100*time.Millisecond), 2*time.Minute)
}

// membersFile is the body of members.json. Its field names are JSON keys.
type membersFile struct {
	Left    bool   // this agent left the pool
	Run     uint64 // this agent's last run
	Members []savedMember
}

type savedMember struct {
	Name   string
	Addr   netip.AddrPort
	Meta   []byte // as encoded on the wire
	Alive  bool
	Over   uint64
	Pruned bool
	Since  time.Time
}

// readMembers returns what the last run saved. If the file is damaged, the agent relies on the configured join
// addresses.
func (p *Pool) readMembers() membersFile {
	if p.cfg.Dir == "" {
		return membersFile{}
	}
	var f membersFile
	path := filepath.Join(p.cfg.Dir, membersFileName)
	err := readFile(path, &f)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		atomicfile.GiveUp(p.cfg.Logger, path, "the addresses of other agents; those of retry_join are used, and others find this agent", err)
		return membersFile{}
	}
	if f.Left && !p.cfg.RejoinAfterLeave {
		f.Members = nil
	}
	return f
}

// SavedMembers returns the members that an agent has saved in a directory, without those that had left. It changes
// nothing. A file that is missing or damaged has none; [New] reports the damage.
func SavedMembers(dir string) []Member {
	var f membersFile
	if readFile(filepath.Join(dir, membersFileName), &f) != nil {
		return nil
	}

	var members []Member
	for _, k := range f.Members {
		m, err := decodeMeta(k.Meta)
		if err != nil || !k.Addr.IsValid() {
			continue
		}
		if e := k.entry(m); e.Status != Left {
			members = append(members, e.Member)
		}
	}
	return members
}

// entry returns a saved member's row of the table. m is its decoded metadata.
func (k savedMember) entry(m meta) *entry {
	e := &entry{Member: Member{Name: k.Name, Remembered: k.Alive}, alive: k.Alive, endedRun: k.Over, pruned: k.Pruned}
	e.setMeta(k.Addr, m)
	e.Status = e.status()
	e.Since = k.Since
	return e
}

// restore adds the members of the last run to the table.
func (p *Pool) restore(f membersFile) {
	p.members.mu.Lock()
	defer p.members.mu.Unlock()
	for _, k := range f.Members {
		m, err := decodeMeta(k.Meta)
		if err != nil || !k.Addr.IsValid() || k.Name == p.cfg.Name {
			continue // saved by another build; gossip will report it again
		}
		if checkPool(p.cfg.WAN, p.cfg.Datacenter, candidate{k.Name, k.Addr, m}) != nil {
			continue // this agent moved to another datacenter
		}
		e := k.entry(m)
		p.members.byName[k.Name] = e
		p.members.markChanged(e)
	}
}

// save writes members.json.
func (p *Pool) save() error {
	if p.cfg.Dir == "" {
		return nil
	}
	f, err := p.members.toFile()
	if err != nil {
		return fmt.Errorf("gossip: save members: %w", err)
	}
	f.Left, f.Run = p.leaving.Load(), p.selfMeta().Run
	if err := writeFile(filepath.Join(p.cfg.Dir, membersFileName), f); err != nil {
		return fmt.Errorf("gossip: save members: %w", err)
	}
	return nil
}

func (t *memberTable) toFile() (membersFile, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var f membersFile
	for _, e := range t.byName {
		if e.Name == t.self {
			continue
		}
		m, err := e.meta.encode()
		if err != nil {
			return f, err
		}
		f.Members = append(f.Members, savedMember{
			Name: e.Name, Addr: netip.AddrPortFrom(e.Addr, e.Port), Meta: m,
			Alive: e.alive, Over: e.endedRun, Pruned: e.pruned, Since: e.Since,
		})
	}
	return f, nil
}

// fileVersion is the format version of members.json and keyring.json.
const fileVersion = 1

// envelope is the outer form of both files: a version, the SHA-256 of the body's exact bytes, and the body.
type envelope struct {
	Version int
	Sum     string
	Body    json.RawMessage
}

// writeFile atomically replaces a file. Only its owner can read it.
func writeFile(path string, body any) error {
	data, err := encodeFile(body)
	if err != nil {
		return err
	}
	return atomicfile.Replace(path, data)
}

func encodeFile(body any) ([]byte, error) {
	raw, err := json.Marshal(body)
	if err != nil {
		return nil, err
	}
	sum := sha256.Sum256(raw)
	data, err := json.Marshal(envelope{Version: fileVersion, Sum: hex.EncodeToString(sum[:]), Body: raw})
	return append(data, '\n'), err
}

// readFile reads what writeFile wrote. A missing file gives fs.ErrNotExist. Decoding errors do not name the file.
func readFile(path string, body any) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return decodeFile(data, body)
}

func decodeFile(data []byte, body any) error {
	var s envelope
	if err := decodeStrict(data, &s); err != nil {
		return fmt.Errorf("damaged: %w", err)
	}
	if s.Version != fileVersion {
		return fmt.Errorf("has version %d, this build knows %d", s.Version, fileVersion)
	}
	sum := sha256.Sum256(s.Body)
	if hex.EncodeToString(sum[:]) != s.Sum {
		return errors.New("damaged: the checksum does not match")
	}
	return decodeStrict(s.Body, body)
}

// decodeStrict refuses unknown fields, so that a later write cannot drop them.
func decodeStrict(data []byte, into any) error {
	dec := json.NewDecoder(bytes.NewReader(data))
	dec.DisallowUnknownFields()
	return dec.Decode(into)
}

package gossip

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"

	"muster/catalog/pkg/atomicfile"
)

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
	raw, err := json.Marshal(body)
	if err != nil {
		return err
	}
	sum := sha256.Sum256(raw)
	data, err := json.Marshal(envelope{Version: fileVersion, Sum: hex.EncodeToString(sum[:]), Body: raw})
	if err != nil {
		return err
	}
	return atomicfile.Replace(path, append(data, '\n'))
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

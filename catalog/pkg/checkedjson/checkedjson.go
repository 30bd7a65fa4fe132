// Package checkedjson reads and writes small files of JSON with a checksum. The first line has the CRC-32C of the rest:
//
//	crc32c 22279748
//	{"Version":1}
//
// JSON alone would accept a flipped bit in a number or a name. This layout is a released format and must not change.
package checkedjson

import (
	"encoding/json"
	"os"

	"muster/catalog/pkg/atomicfile"
	"muster/catalog/pkg/checksum"
)

// Read decodes a file into the value that into points to. After an error, that value may be partly set.
//
// The error wraps [os.ErrNotExist] if the file is missing. [atomicfile.IsDamage] tells a damaged file from one that
// cannot be read just now, and [atomicfile.GiveUp] handles both.
func Read(path string, into any) error {
	file, err := os.ReadFile(path)
	if err != nil {
		return err
	}

	text, err := checksum.CutHeader(file)
	if err != nil {
		return err
	}

	return json.Unmarshal(text, into)
}

// Write replaces a file by one with a value, atomically and durably.
func Write(path string, value any) error {
	file, err := Encode(value)
	if err != nil {
		return err
	}

	return atomicfile.Replace(path, file)
}

// Encode returns what [Write] would write, for callers that store it in another way.
func Encode(value any) ([]byte, error) {
	text, err := json.Marshal(value)
	if err != nil {
		return nil, err
	}

	return checksum.PrependHeader(text), nil
}

// Package checksum protects stored bytes with CRC-32C. Its two layouts are released formats and must not change.
package checksum

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
)

// Size is the length of the trailer that AppendTrailer adds.
const Size = crc32.Size

// ErrMismatch reports a checksum that is wrong or missing.
var ErrMismatch = errors.New("the checksum does not match")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Sum returns the CRC-32C of the concatenated parts.
func Sum(parts ...[]byte) (sum uint32) {
	for _, p := range parts {
		sum = crc32.Update(sum, castagnoli, p)
	}
	return sum
}

// AppendTrailer appends the big-endian checksum of data to it. This is the layout of binary files.
func AppendTrailer(data []byte) []byte { return binary.BigEndian.AppendUint32(data, Sum(data)) }

// CutTrailer verifies and removes what AppendTrailer added.
func CutTrailer(file []byte) ([]byte, error) {
	end := len(file) - Size
	if end < 0 || Sum(file[:end]) != binary.BigEndian.Uint32(file[end:]) {
		return nil, ErrMismatch
	}
	return file[:end], nil
}

// PrependHeader returns data after a line that holds its checksum. This is the layout of text files.
func PrependHeader(data []byte) []byte { return append(header(data), data...) }

// CutHeader verifies and removes what PrependHeader added.
func CutHeader(file []byte) ([]byte, error) {
	_, data, _ := bytes.Cut(file, []byte("\n"))
	if !bytes.HasPrefix(file, header(data)) {
		return nil, ErrMismatch
	}
	return data, nil
}

func header(data []byte) []byte { return fmt.Appendf(nil, "crc32c %08x\n", Sum(data)) }

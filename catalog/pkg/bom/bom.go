// Package bom removes the byte order mark that some editors write at the start of a UTF-8 file.
package bom

const mark = "\ufeff"

// Trim returns the text without a byte order mark at its start.
func Trim[Text string | []byte](text Text) Text {
	if len(text) >= len(mark) && string(text[:len(mark)]) == mark {
		return text[len(mark):]
	}
	return text
}

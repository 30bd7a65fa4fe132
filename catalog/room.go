package catalog

import "strings"

// Each service has a room, which is the number of bytes that its instances and their checks may take. So has each node
// for its own checks. This file has what agents need to know about rooms, and package state has the accounts.
//
// The results of these functions decide what the servers store, so a change needs a new [Level].

// FreeTextBytes is how much of a check's output, or of the reason for maintenance, always has room. It is measured by
// [TextBytes].
const FreeTextBytes = 256

// cutMark replaces the middle of a text that has no room.
const cutMark = " [cut: no room] "

// TextBytes returns about how many bytes a text takes as an element of a list, in memory or as JSON, whichever is more.
func TextBytes(text string) int {
	if text == "" {
		return 0
	}

	const overhead = 8
	size := overhead + len(text)
	for i := range len(text) {
		size += int(escapeBytes[text[i]])
	}
	return size
}

// escapeBytes says how many bytes JSON adds to a character at most.
var escapeBytes = func() (added [256]uint8) {
	for c := range ' ' {
		added[c] = 5
	}
	for _, c := range "<>&" {
		added[c] = 5
	}
	for _, c := range "\"\\\n\r\t" {
		added[c] = 1
	}
	return added
}()

// CutText returns a text that takes at most [FreeTextBytes]. It keeps both ends of a longer one, because an output
// begins with what was probed and often ends with the cause, and the notes of maintenance end with their expiry.
func CutText(text string) string {
	cut := text
	for keep := min(len(text)/2, 100); TextBytes(cut) > FreeTextBytes; keep /= 2 {
		start := strings.ToValidUTF8(text[:keep], "")
		end := strings.ToValidUTF8(text[len(text)-keep:], "")
		cut = start + cutMark + end
	}
	return cut
}

// StoredAs reports whether the servers may have stored a text as the given one. A program that keeps the catalog up to
// date must not take a cut text for an outdated one, or it would send the whole text again and again.
func StoredAs(sent, stored string) bool {
	return sent == stored || (strings.Contains(stored, cutMark) && CutText(sent) == stored)
}

package catalog

const (
	// instructionBytes is about the memory for each unit of [PatternSize].
	instructionBytes = 48
	// maxObservedPatternBytes limits a compiled pattern of a check that other agents probe.
	maxObservedPatternBytes = 1 << 20
)

// PatternBytes is about the memory that the check's expect or expect_body takes while it is compiled.
func (d *CheckDefinition) PatternBytes() (bytes int) {
	for _, text := range [...]string{d.ExpectBody, d.Expect} {
		if text != "" {
			size, _ := PatternSize(text) // Validate reports the error
			bytes += size * instructionBytes
		}
	}
	return bytes
}

// RequireSmallPattern returns a TooLarge error if a check's pattern is too large for other agents to probe it. One agent
// may probe the checks of many hosts, and would compile their patterns at the same time.
//
// former is the definition that this one replaces, or nil. A check may keep the pattern that it has, which is why this
// is not a part of [CheckDefinition.ValidateObserved]: observers call that for the checks that are already stored.
func (d *CheckDefinition) RequireSmallPattern(checkID string, former *CheckDefinition) error {
	if former != nil && former.ExpectBody == d.ExpectBody && former.Expect == d.Expect {
		return nil
	}

	if size := d.PatternBytes(); size > maxObservedPatternBytes {
		return Errorf(TooLarge, "check %.100q: its pattern compiles to %d KiB, and the limit is %d KiB for a check that other "+
			"agents probe; write + or * in place of counts such as {1000}", checkID, size>>10, maxObservedPatternBytes>>10)
	}
	return nil
}

package catalog

import (
	"errors"
	"fmt"
)

// These errors describe a write that got no reply. Such an error is Unavailable and wraps one of the first two. Any
// other error comes from the command itself and is final.
var (
	// ErrNothingWritten marks a command that was not and will not be applied.
	ErrNothingWritten = errors.New("nothing was written")
	// ErrOutcomeUnknown marks a command that may have been applied, or may be applied yet.
	ErrOutcomeUnknown = errors.New("the write may or may not have been applied")
	// ErrTooLate is an ErrOutcomeUnknown: this attempt of a [Once] was not applied and never will be, but earlier
	// attempts may have been. A sender that made no other attempt knows that nothing was written.
	ErrTooLate = fmt.Errorf("%w: it comes too late to tell", ErrOutcomeUnknown)
)

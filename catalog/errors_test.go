package catalog

import (
	"errors"
	"fmt"
	"testing"
)

func TestCodes(t *testing.T) {
	cause := errors.New("disk on fire")
	err := fmt.Errorf("apply: %w", Errorf(Unavailable, "no leader: %w", cause))
	if CodeOf(err) != Unavailable || !errors.Is(err, cause) || err.Error() != "apply: no leader: disk on fire" {
		t.Errorf("%v has code %s", err, CodeOf(err))
	}
	if CodeOf(nil) != "" || CodeOf(cause) != Internal {
		t.Errorf("codes %q and %q", CodeOf(nil), CodeOf(cause))
	}
}

package docker

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
)

// These limits exist because anyone who can start a container controls its labels, and every agent stores the result.
const (
	maxPorts = 100      // above this, only ports with their own name label become services
	maxText  = 16 << 10 // bytes of a service's tags and meta
)

// validateText rejects tags and meta that are too long, or that contain control characters, which would corrupt logs
// and terminals.
func (s *Service) validateText() error {
	size := 0
	for _, tag := range s.Tags {
		if size += len(tag); strings.ContainsFunc(tag, unicode.IsControl) {
			return fmt.Errorf("the tag %.64q contains a control character", tag)
		}
	}
	for key, value := range s.Meta {
		if size += len(key) + len(value); strings.ContainsFunc(key+value, unicode.IsControl) {
			return errors.New("a label or variable SERVICE_… contains a control character")
		}
	}
	if size > maxText {
		return fmt.Errorf("its tags and meta have %d bytes, the limit is %d", size, maxText)
	}
	return nil
}

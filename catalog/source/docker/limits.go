package docker

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
)

// Anybody who can start a container writes its labels, and every agent of the cluster holds what they say.
const (
	maxPorts = 100      // of a container without a name for each
	maxText  = 16 << 10 // bytes of a service's tags and meta
)

// plain refuses tags and meta that are too long for the catalog, or that would break lines in logs and on terminals.
func (s *Service) plain() error {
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

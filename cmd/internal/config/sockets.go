package config

import (
	"fmt"
	"io/fs"
	"os/user"
	"strconv"

	"muster/catalog/httpapi"
)

// SocketSettings sets the owner and mode of unix sockets. Write permission on the file grants access.
type SocketSettings struct {
	User  string      `key:"user"`  // name or number; empty means the agent's user
	Group string      `key:"group"` // name or number; empty means the group of User
	Mode  fs.FileMode `key:"mode"`
}

// readMode parses octal permissions.
func readMode(b *builder, key string, to any, text string) error {
	if text == "" {
		return nil
	}
	mode, err := strconv.ParseUint(text, 8, 32)
	if err != nil || mode > uint64(fs.ModePerm) || mode&0o600 != 0o600 {
		return fmt.Errorf("%q is not an octal mode in which the owner may read and write, such as \"0660\"", text)
	}
	*to.(*fs.FileMode) = fs.FileMode(mode)
	if mode&0o002 != 0 {
		b.warn(fmt.Sprintf("%s: with %s every user of this machine may use HTTP through its sockets", key, text))
	}
	return nil
}

// File resolves the user and group to numeric IDs.
func (s *SocketSettings) File() (file httpapi.SocketFile, err error) {
	file.Mode = s.Mode
	file.UID, err = idOf("unix_sockets.user", s.User, func(name string) (string, error) {
		u, err := user.Lookup(name)
		if err != nil {
			return "", err
		}
		return u.Uid, nil
	})
	if err != nil {
		return file, err
	}
	file.GID, err = idOf("unix_sockets.group", s.Group, func(name string) (string, error) {
		g, err := user.LookupGroup(name)
		if err != nil {
			return "", err
		}
		return g.Gid, nil
	})
	return file, err
}

// idOf resolves a name or number to an ID. It returns nil for an empty name.
func idOf(key, name string, lookup func(string) (string, error)) (*int, error) {
	if name == "" {
		return nil, nil
	}
	text := name
	if _, err := strconv.ParseUint(name, 10, 31); err != nil {
		if text, err = lookup(name); err != nil {
			return nil, fmt.Errorf("%s: %w", key, err)
		}
	}
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return nil, fmt.Errorf("%s: %q has the id %q, which is no number", key, name, text)
	}
	id := int(n)
	return &id, nil
}

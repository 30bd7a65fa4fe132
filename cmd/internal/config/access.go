package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"strconv"
	"strings"

	"muster/catalog/pkg/decode"
	"muster/cmd/internal/terminal"
)

// The directories of the packaged agent.
const (
	PackageConfigDir = "/etc/muster.d"
	PackageDataDir   = "/var/lib/muster"
)

func isPackaged(path string) bool { return strings.HasPrefix(absolute(path)+"/", PackageConfigDir+"/") }

// dataDirFor returns the data directory of the agent that reads a path, or "" if that is unknown.
func (b *builder) dataDirFor(path string) string {
	if b.cfg.DataDir == "" && isPackaged(path) {
		return PackageDataDir
	}
	return b.cfg.DataDir
}

// agentAccount returns the agent's user, which is the owner of its data directory. It returns false if there is no other
// user to try: the caller is not root, or the owner is root or unknown.
func agentAccount(dataDir string) (account, bool) {
	info, err := os.Stat(dataDir)
	if err != nil || os.Geteuid() != 0 || ownerOf(info).uid == 0 {
		return account{}, false
	}
	return accountOf(ownerOf(info)), true
}

// checkAccess reports files that root can read, but not the agent.
func (b *builder) checkAccess(paths []string) {
	for _, path := range paths {
		agent, found := agentAccount(b.dataDirFor(path))
		if !found {
			continue
		}

		denied, err := agent.deniedFiles(path)
		if err != nil {
			b.warn(fmt.Sprintf("%s: cannot find out whether the user %s can read it: %v", path, agent.name, err))
		}
		for _, name := range denied {
			if name == path && !isPackaged(path) { // it is a draft in a private place
				continue
			}
			b.problems = append(b.problems, decode.Problem{File: name, Message: agent.advice(name)})
		}
	}
}

// AsAgent returns the files as the agent's user gets them. For a caller other than root, that is f.
func (f *Files) AsAgent(dataDir string) (*Files, error) {
	agent, found := agentAccount(dataDir)
	if !found {
		return f, nil
	}

	var read *Files
	before := f.byPath()
	err := agent.impersonate(func() {
		read = readFiles(f.paths, func(path string, info fs.FileInfo) configFile {
			if !info.Mode().IsRegular() { // a pipe can be read only once
				return before[path]
			}
			return readFile(path, info)
		})
	})
	return read, err
}

// account is a user with all its groups.
type account struct {
	owner
	name, group string
	groups      []int
}

// accountOf completes a file's owner from the user database. A container may have no entry there.
func accountOf(o owner) account {
	a := account{owner: o, name: fmt.Sprint(o.uid), group: fmt.Sprint(o.gid)}
	if g, err := user.LookupGroupId(a.group); err == nil {
		a.group = g.Name
	}
	u, err := user.LookupId(a.name)
	if err != nil {
		return a
	}
	a.name = u.Username
	ids, _ := u.GroupIds() // without them, the data directory's group is the only one
	for _, id := range ids {
		if n, err := strconv.Atoi(id); err == nil {
			a.groups = append(a.groups, n)
		}
	}
	return a
}

// deniedFiles lists the config files at a path that the account may not read.
func (a account) deniedFiles(path string) (denied []string, err error) {
	err = a.impersonate(func() {
		files := readFiles([]string{path}, func(path string, info fs.FileInfo) configFile {
			if !info.Mode().IsRegular() { // a pipe can be read only once
				return configFile{path: path}
			}
			return readFile(path, info)
		})
		for _, f := range files.list {
			if errors.Is(f.err, fs.ErrPermission) {
				denied = append(denied, f.path)
			}
		}
	})
	return denied, err
}

func (a account) advice(path string) string {
	return fmt.Sprintf("the agent's user %s cannot read it: chgrp %s %s && chmod g+rX %[3]s", a.name, a.group, terminal.ShellWord(path))
}

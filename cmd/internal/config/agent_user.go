package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// AgentUser lets a command that root runs find out what the agent could read. If the caller is not root, or the agent
// has no user of its own, it stands for the caller.
type AgentUser struct {
	account account
	differs bool // from the caller
}

// UserOf returns the user of the agent that has this data directory. In some containers, root may not act as another
// user. The error then says so, and the result stands for the caller.
func UserOf(dataDir string) (AgentUser, error) {
	account, found := agentAccount(dataDir)
	if !found {
		return AgentUser{}, nil
	}

	user := AgentUser{account: account, differs: true}
	if err := user.Run(func() {}); err != nil {
		return AgentUser{}, err
	}
	return user, nil
}

// UserOfProcess returns the user of a running agent, which may also be Consul's. process is its directory in /proc.
// Unlike [UserOf], it sees the groups that a service manager has added.
func UserOfProcess(process string) (AgentUser, error) {
	path := filepath.Join(process, "status")
	status, err := os.ReadFile(path)
	if err != nil {
		return AgentUser{}, err
	}

	ids := map[string][]int{}
	for line := range strings.Lines(string(status)) {
		key, values, _ := strings.Cut(line, ":")
		for _, text := range strings.Fields(values) {
			if id, err := strconv.Atoi(text); err == nil {
				ids[key] = append(ids[key], id)
			}
		}
	}

	const effective = 1 // the real ID comes first
	if len(ids["Uid"]) <= effective || len(ids["Gid"]) <= effective {
		return AgentUser{}, fmt.Errorf("%s names no user", path)
	}

	account := accountOf(owner{uid: uint32(ids["Uid"][effective]), gid: uint32(ids["Gid"][effective])})
	account.groups = ids["Groups"]
	return AgentUser{account: account, differs: os.Geteuid() == 0 && account.uid != 0}, nil
}

// Group returns the ID of the main group of a user from [UserOfProcess].
func (u AgentUser) Group() int { return int(u.account.gid) }

// String names the user in a sentence.
func (u AgentUser) String() string {
	if !u.differs {
		return "the agent's user"
	}
	return "the agent's user " + u.account.name
}

// Run calls f with the user's access to files. Goroutines that f starts keep the caller's access.
func (u AgentUser) Run(f func()) error {
	if !u.differs {
		f()
		return nil
	}

	if err := u.account.impersonate(f); err != nil {
		return fmt.Errorf("cannot read files as %s: %w", u, err)
	}
	return nil
}

// Obstacles says what would keep the user from loading files that the caller has loaded, one sentence for each. That
// covers the config files, and the files that they name, such as certificates.
func (u AgentUser) Obstacles(load Loader, files *Files) ([]string, error) {
	if !u.differs {
		return nil, nil
	}

	var out []string
	for _, path := range files.paths {
		denied, err := u.account.deniedFiles(path)
		if err != nil {
			return nil, fmt.Errorf("read %s as %s: %w", path, u, err)
		}
		for _, name := range denied {
			out = append(out, name+": "+u.account.advice(name))
		}
	}

	// The text is the caller's, so that one unreadable file hides no other problem.
	var refused error
	if err := u.Run(func() { _, refused = load(files) }); err != nil {
		return nil, err
	}
	for _, p := range problemsOf(refused) {
		out = append(out, fmt.Sprintf("%v: let %s read that file", p, u))
	}
	return out, nil
}

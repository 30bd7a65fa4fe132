package config

import "strings"

func (b *builder) exec() {
	for _, line := range b.cfg.RemoteExecAllow {
		if words := strings.Fields(line); len(words) == 0 || words[0] == "*" {
			b.problem("remote_exec_allow", "%q names no program", line)
		}
	}
}

// Package image tells whether the program runs in muster's container image, and where the image keeps an enrolment.
//
// The image differs from a host with the package in two ways. Everything runs as the agent's user, and there is no sudo.
// And /etc/muster.d is lost with the container, so the files of init and enroll are in the volume, beside the agent's
// state.
package image

import (
	"os"
	"path/filepath"
	"slices"
)

// StateEnv is set in the image, and names the agent's data directory. The entry point changes it if the volume is mounted
// at Consul's path, but commands that are run with `docker exec` see the image's default.
const StateEnv = "MUSTER_IMAGE_STATE"

// AgentEnv is set by the entry point for the agent, and so for the programs that the agent runs, such as script checks.
const AgentEnv = "MUSTER_IMAGE_AGENT"

// consulStateDirs are the other data directories that the entry point may have chosen.
var consulStateDirs = []string{"/consul/data", "/consul/data/muster"}

// Env looks up an environment variable.
type Env func(string) string

// Runs reports whether the program runs in the image.
func Runs(env Env) bool { return env(StateEnv) != "" }

// Sudo returns what goes before a command in advice, if the command needs this host's token or files: "sudo " on a
// host, and nothing in the image.
func Sudo(env Env) string {
	if Runs(env) {
		return ""
	}
	return "sudo "
}

// EnrolmentDir returns the config directory that init and enroll write in the image, or "" outside it. It is directly
// below the data directory, and need not exist. root is "/", except in tests.
//
// It is also "" for a program that the agent has started. As on a host, such a program gets no token unless it names one.
func EnrolmentDir(env Env, root string) string {
	if !Runs(env) || env(AgentEnv) != "" {
		return ""
	}

	for _, state := range append([]string{env(StateEnv)}, consulStateDirs...) {
		if dir := filepath.Join(root, state); isInUse(dir) {
			return filepath.Join(dir, enrolmentName)
		}
	}
	return filepath.Join(root, env(StateEnv), enrolmentName)
}

const enrolmentName = "enrolment"

// isInUse reports whether muster has written into a data directory. Consul's may have most other names too.
func isInUse(dataDir string) bool {
	return slices.ContainsFunc([]string{enrolmentName, "local"}, func(name string) bool {
		_, err := os.Stat(filepath.Join(dataDir, name))
		return err == nil
	})
}

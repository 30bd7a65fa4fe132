package image

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEnrolmentDir(t *testing.T) {
	for _, tc := range []struct{ name, state, existing, want string }{
		{"outside the image", "", "/var/lib/muster/enrolment", ""},
		{"a new volume", "/var/lib/muster", "", "/var/lib/muster/enrolment"},
		{"docker exec finds Consul's path", "/var/lib/muster", "/consul/data/enrolment", "/consul/data/enrolment"},
		{"also before an enrolment", "/var/lib/muster", "/consul/data/muster/local", "/consul/data/muster/enrolment"},
		{"Consul's own files do not count", "/consul/data/muster", "/consul/data/raft", "/consul/data/muster/enrolment"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			root := t.TempDir()
			if err := os.MkdirAll(filepath.Join(root, tc.existing), 0o700); err != nil {
				t.Fatal(err)
			}

			got := EnrolmentDir(func(name string) string { return map[string]string{StateEnv: tc.state}[name] }, root)
			if got = filepath.ToSlash(strings.TrimPrefix(got, root)); got != tc.want {
				t.Errorf("the directory is %q, want %q", got, tc.want)
			}
		})
	}
}

func TestProgramsOfTheAgentFindNoTokens(t *testing.T) {
	env := map[string]string{StateEnv: "/var/lib/muster", AgentEnv: "1"}
	if dir := EnrolmentDir(func(name string) string { return env[name] }, t.TempDir()); dir != "" {
		t.Errorf("a script check looks for tokens in %s", dir)
	}
}

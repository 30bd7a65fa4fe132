//go:build unix

package enroll

import (
	"io"
	"io/fs"
	"regexp"
	"testing"

	"muster/consensus/enroll"
)

func TestAnInvitationWithAnUnknownCAKeepsTheData(t *testing.T) {
	rebuilt := newMachine(t, map[string]string{"conf/a.json": `{"ports": {"server": 1}}`})
	invitation := regexp.MustCompile(`muster1_\S+`).FindString(rebuilt.run("init", "", 0, ""))

	survivor := newMachine(t, nil)
	survivor.run("init", "", 0, "")
	survivor.run("enroll", invitation, 1, "may be from another cluster. Keep "+survivor.dir+"/data")
}

func TestOnlyAManagementTokenOfTheJoinedClusterStaysInUse(t *testing.T) {
	for _, c := range []struct {
		name      string
		known     *bool
		gossipKey string
		stays     bool
	}{
		{"the gossip key was copied to a second cluster", new(false), "old", false},
		{"the cluster has changed its gossip key", new(true), "new", true},
	} {
		conf, err := openDirectory(newMachine(t, map[string]string{"tokens/management.token": "secret"}).dir, 0o700)
		if err != nil {
			t.Fatal(err)
		}
		defer conf.Close()
		h := host{conf: conf, out: io.Discard, earlier: settings{Encrypt: "b2xk"}} // "old"

		grant := enroll.Grant{KnowsHeldToken: c.known, Cluster: enroll.Cluster{GossipKeys: [][]byte{[]byte(c.gossipKey)}}}
		if err := h.setAsideManagementToken(grant); err != nil {
			t.Fatal(err)
		}

		kept, _ := fs.Glob(conf.FS(), "tokens/management.token*")
		if stays := h.managementToken() == "secret"; stays != c.stays || len(kept) != 1 {
			t.Errorf("%s: the files are %v, want the token in use: %t", c.name, kept, c.stays)
		}
	}
}

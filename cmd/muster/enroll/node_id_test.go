package enroll

import (
	"os"
	"strings"
	"testing"

	"muster/consensus/enroll"
)

func machineWithData(t *testing.T, names string) machine {
	files := map[string]string{}
	for name := range strings.FieldsSeq(names) {
		files[name] = ""
	}
	return newMachine(t, files)
}

func (m machine) hasNodeID() bool {
	_, err := os.Stat(m.dir + "/data/node-id")
	return err == nil
}

// The stage accidents enrolls real hosts from one image.
func TestWhichHostsKeepTheirNodeID(t *testing.T) {
	const (
		drawn          = "data/node-id data/node-id.copy "
		keeps, getsNew = true, false
	)

	for _, tc := range []struct {
		name   string
		files  string
		step   enroll.Step
		copied string
		want   bool
	}{
		{name: "an agent has run in the machine image", files: drawn + "data/local/boot", want: getsNew},
		{name: "a client of the cluster", files: drawn + "data/view/dc1", want: keeps},
		{name: "a server of the cluster", files: drawn + "data/raft/lock", want: keeps},
		{name: "it has enrolled before", files: drawn + "data/" + doneFile + " conf/enrolment.json", want: keeps},
		{name: "the cluster enrolls in place", files: drawn, step: enroll.Accepts, want: keeps},
		{name: "the directory is Consul's", files: "data/node-id", want: keeps},
		{name: "muster has also run in Consul's directory", files: drawn + "data/serf/local.snapshot", want: keeps},
		{name: "a clone of a member", files: drawn + "data/view/dc1", copied: "its machine ID differs", want: getsNew},
	} {
		t.Run(tc.name, func(t *testing.T) {
			m := machineWithData(t, tc.files)
			h := &host{copied: tc.copied}
			var err error
			if h.conf, err = openDirectory(m.dir+"/conf", 0o700); err != nil {
				t.Fatal(err)
			}
			if h.data, err = openDirectory(m.dir+"/data", 0o700); err != nil {
				t.Fatal(err)
			}
			defer h.close()

			if err := h.dropForeignNodeID(enroll.Cluster{Step: tc.step}); err != nil {
				t.Fatal(err)
			}

			if got := m.hasNodeID(); got != tc.want {
				t.Errorf("keeps its ID: %t, want %t", got, tc.want)
			}
		})
	}
}

func TestTheFirstServerDropsTheIDOfItsImage(t *testing.T) {
	m := machineWithData(t, "data/node-id data/node-id.copy")

	m.run("init", "", 0, "n1 is the first server of dc1")

	if m.hasNodeID() {
		t.Error("node-id is still there")
	}
}

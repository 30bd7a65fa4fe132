package config

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

// `muster init` of release 0.4.0 wrote this file. Its key and token belong to no running cluster.
func TestReleasedEnrolmentCopyKeepsItsBytes(t *testing.T) {
	t.Parallel()
	const dataDir = "testdata/enrolled"

	saved, err := savedEnrolment(dataDir)
	if err != nil {
		t.Fatal(err)
	}
	if saved.path != "/mnt/muster.d/enrolment.json" || !saved.isEnrolment() {
		t.Errorf("the file is read as a copy of %q with the text %q", saved.path, saved.text)
	}

	b := newBuilder(LoadOptions{})
	b.decode(saved.path, saved.text)
	if len(b.problems) > 0 || !b.cfg.Enrolment.Renew || b.cfg.ACL.Tokens.Agent == "" {
		t.Errorf("the copy does not give the settings of an enrolled host; its problems are %v", b.problems)
	}

	want, err := os.ReadFile(filepath.Join(dataDir, EnrolmentCopy))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := EncodeEnrolmentCopy(saved.path, saved.text); !bytes.Equal(got, want) {
		t.Errorf("the file is written as %q (%v), want %q", got, err, want)
	}
}

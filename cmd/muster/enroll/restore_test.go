//go:build unix

package enroll

import (
	"errors"
	"os"
	"strings"
	"testing"

	"muster/cmd/internal/config"
)

func TestAPurgedHostGetsItsFilesBack(t *testing.T) {
	m := newMachine(t, nil)
	files := func() string {
		settings, settingsErr := os.ReadFile(m.dir + "/conf/enrolment.json")
		token, tokenErr := os.ReadFile(m.dir + "/conf/tokens/host.token")
		if err := errors.Join(settingsErr, tokenErr); err != nil {
			t.Fatal(err)
		}
		return string(settings) + string(token)
	}

	m.run("enroll -restore", "", 1, "holds no enrolment")
	m.run("init -domain corp", "", 0, "the first server")
	m.run("enroll -restore", "", 0, "nothing was changed")
	want := files()

	for _, command := range []string{"enroll -restore", "init -domain corp", "enroll -step 3"} {
		if err := os.RemoveAll(m.dir + "/conf"); err != nil {
			t.Fatal(err)
		}

		m.run(command, "", 0, "is restored")
		if got := files(); got != want {
			t.Errorf("%s has written %s, want %s", command, got, want)
		}
	}
}

func TestWhichCopiesAreRestored(t *testing.T) {
	for _, c := range []struct {
		name, text string
		code       int
		want       string
	}{
		{"an edited file", "\ufeff// mine\r\n" + `{"data_dir": "DIR/data"}`, 0, "is restored"},
		{"another directory", `{"data_dir": "DIR/other"}`, 1, "and the data directory"},
		{"two directories", `{"data_dir": "DIR/other", "DataDir": "DIR/data"}`, 1, "its copy cannot be used"},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := newMachine(t, map[string]string{"data/" + doneFile: ""})
			m.run("enroll -restore", "", 1, "enroll the host again")

			saved, err := config.EncodeEnrolmentCopy(m.dir+"/conf/enrolment.json", []byte(strings.ReplaceAll(c.text, "DIR", m.dir)))
			if err := errors.Join(err, os.WriteFile(m.dir+"/data/"+config.EnrolmentCopy, saved, 0o600)); err != nil {
				t.Fatal(err)
			}
			m.run("enroll -restore", "", c.code, c.want)
		})
	}
}

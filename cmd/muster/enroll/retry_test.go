//go:build unix

package enroll

import (
	"errors"
	"io"
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	"muster/consensus/enroll"
)

func TestKeepTrying(t *testing.T) {
	down := enroll.Temporary(errors.New("down"))
	refused := errors.New("refused")

	for name, row := range map[string]struct {
		limit         time.Duration
		failure, want error // the failure lasts for a minute
		least, most   time.Duration
	}{
		"without -wait":           {0, down, down, 0, 0},
		"a refusal":               {time.Hour, refused, refused, 0, 0},
		"the servers come up":     {time.Hour, down, nil, time.Minute, 70 * time.Second},
		"they come up at the end": {time.Minute, down, nil, time.Minute, time.Minute},
		"they come up too late":   {time.Second, down, down, time.Second, time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			err := keepTrying(t.Context(), row.limit, io.Discard, func() error {
				if time.Since(began) < time.Minute {
					return row.failure
				}
				return nil
			})

			took := time.Since(began)
			if !errors.Is(err, row.want) || took < row.least || took > row.most {
				t.Errorf("%s: got %v after %v, want %v after %v to %v", name, err, took, row.want, row.least, row.most)
			}
		})
	}
}

// No server runs, so each host that asks for a new key fails.
func TestAnInvitationForANodeInASecondRun(t *testing.T) {
	enrolled := newMachine(t, map[string]string{"conf/a.json": `{"ports": {"server": 1}}`})
	ticket, err := enroll.ParseTicket(regexp.MustCompile(`muster1_\S+`).FindString(enrolled.run("init", "", 0, "")))
	if err != nil {
		t.Fatal(err)
	}
	ticket.Node = "n1"

	enrolled.run("enroll -if-needed", ticket.Text(), 0, "nothing was changed")
	enrolled.run("enroll", ticket.Text(), 1, "cannot reach")
	newMachine(t, nil).run("enroll -if-needed -wait 1ms", ticket.Text(), 1, "has not enrolled within 1ms: cannot reach")
}

package probes

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
)

// ttlStep is one event for a check with a TTL of 10 s, and the expected reports.
type ttlStep struct {
	sec    int            // seconds since the start
	update catalog.Status // empty: none
	output string
	want   string // statuses and outputs reported since the previous step
}

func TestTTLTranscripts(t *testing.T) {
	const expired = "critical TTL expired: no update within 10s"
	for _, c := range []struct {
		name  string
		steps []ttlStep
	}{
		{"silence turns it critical, once", []ttlStep{{9, "", "", ""}, {11, "", "", expired}, {60, "", "", ""}}},
		{"a heartbeat puts it off", []ttlStep{
			{9, catalog.Passing, "ok", "passing ok"}, {18, "", "", ""}, {20, "", "", expired + ". Last output: ok"}}},
		{"many heartbeats", []ttlStep{
			{3, catalog.Passing, "a", "passing a"}, {12, catalog.Passing, "b", "passing b"}, {21, catalog.Warning, "c", "warning c"},
			{30, "", "", ""}, {32, "", "", expired + ". Last output: c"}}},
		{"it comes back, and goes again", []ttlStep{
			{13, catalog.Passing, "back", expired + "; passing back"}, {22, "", "", ""}, {24, "", "", expired + ". Last output: back"}}},
		{"a failure is reported unchanged", []ttlStep{
			{1, catalog.Critical, "down", "critical down"}, {12, "", "", expired + ". Last output: down"}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began, o := time.Now(), &recorder{}
				r := newRunner(t, o, nil, nil)
				r.Reconcile([]catalog.CheckDefinition{{ID: "t", TTL: 10 * time.Second}}, nil)
				for _, s := range c.steps {
					advance(time.Until(began.Add(time.Duration(s.sec) * time.Second)))
					if s.update != "" {
						if err := r.Update("t", s.update, s.output); err != nil {
							t.Fatal(err)
						}
					}
					got := ""
					for i, x := range o.take() {
						if i > 0 {
							got += "; "
						}
						got += string(x.status) + " " + x.output
					}
					if got != s.want {
						t.Errorf("after %d s: reported %q, want %q", s.sec, got, s.want)
					}
				}
				r.Close()
			})
		})
	}
}

func TestTTLKeepsItsDeadlineOverReconcile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := &recorder{}
		r := newRunner(t, o, nil, nil)
		def := catalog.CheckDefinition{ID: "t", TTL: 10 * time.Second}
		r.Reconcile([]catalog.CheckDefinition{def}, map[string]catalog.Status{"t": catalog.Passing})
		advance(6 * time.Second)
		def.Notes = "new"
		r.Reconcile([]catalog.CheckDefinition{def}, map[string]catalog.Status{"t": catalog.Passing})
		advance(5 * time.Second)
		if got := o.statuses(); got != "critical" {
			t.Errorf("11 s after the start: %q, want critical", got)
		}
		// A failed report of the expiry is repeated, although nothing changed.
		r.Reconcile([]catalog.CheckDefinition{def}, map[string]catalog.Status{"t": catalog.Passing})
		advance(time.Millisecond)
		if got := o.statuses(); got != "critical" {
			t.Errorf("reminded: %q, want critical", got)
		}
		r.Close()
	})
}

func TestTTLExpiryReportIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := &recorder{err: errors.New("not now")}
		r := newRunner(t, o, nil, nil)
		r.Reconcile([]catalog.CheckDefinition{{ID: "t", TTL: 10 * time.Second}}, nil)
		advance(11 * time.Second)
		o.setErr(nil)
		advance(20 * time.Second)
		if got := o.statuses(); got != "critical critical" {
			t.Errorf("reported %q, want the refused report and one more", got)
		}
		r.Close()
	})
}

func TestUpdateErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := &recorder{}
		r := newRunner(t, o, nil, nil)
		r.stubProbe(scripted("P"))
		r.Reconcile([]catalog.CheckDefinition{{ID: "t", TTL: 10 * time.Second}, tcpCheck("tcp", time.Hour)}, nil)
		denied := catalog.Errorf(catalog.Internal, "disk is full")
		for _, c := range []struct {
			id     string
			status catalog.Status
			refuse error
			want   catalog.Code
		}{
			{"t", catalog.Passing, nil, ""},
			{"t", "maintenance", nil, catalog.Invalid},
			{"nope", catalog.Passing, nil, catalog.NotFound},
			{"tcp", catalog.Passing, nil, catalog.Invalid},
			{"t", catalog.Passing, denied, catalog.Internal},
		} {
			o.setErr(c.refuse)
			if err := r.Update(c.id, c.status, "x"); catalog.CodeOf(err) != c.want {
				t.Errorf("Update(%q, %q): %v, want code %q", c.id, c.status, err, c.want)
			}
		}
		o.setErr(nil)
		advance(9 * time.Second)
		o.setErr(denied)
		if err := r.Update("t", catalog.Passing, "y"); err == nil {
			t.Error("a refused heartbeat was taken")
		}
		o.setErr(nil)
		o.take()
		advance(2 * time.Second)
		if got := o.take(); len(got) != 1 || got[0].output != "TTL expired: no update within 10s. Last output: x" {
			t.Errorf("a refused heartbeat had an effect: %v", got)
		}
		r.Close()
	})
}

func TestRestartTTL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := &recorder{}
		r := newRunner(t, o, nil, nil)
		r.Reconcile([]catalog.CheckDefinition{{ID: "t", TTL: 10 * time.Second}}, map[string]catalog.Status{"t": catalog.Passing})
		for _, step := range []struct {
			lasts time.Duration
			want  string
		}{{9 * time.Second, ""}, {9 * time.Second, ""}, {10 * time.Second, "critical"}, {time.Minute, ""}} {
			r.RestartTTL("t")
			advance(step.lasts)
			if got := o.statuses(); got != step.want {
				t.Errorf("%v after a restart: %q, want %q", step.lasts, got, step.want)
			}
		}
	})
}

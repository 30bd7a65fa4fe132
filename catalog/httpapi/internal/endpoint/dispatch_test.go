package endpoint

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestDeadlines(t *testing.T) {
	w := &deadlines{ResponseWriter: httptest.NewRecorder()}
	begin := time.Now()
	r := httptest.NewRequest("PUT", "/", strings.NewReader("body"))
	SetDeadlines(w, r)
	q, err := new(Dispatcher).newRequest(w, r, nil)
	if err != nil {
		t.Fatal(err)
	}
	if body, err := q.readBody(w); err != nil || string(body) != "body" {
		t.Fatalf("%q, %v", body, err)
	}
	if len(w.read) != 2 || w.read[0].Before(begin.Add(BodyTimeout)) || !w.read[1].IsZero() {
		t.Errorf("reading a body: %v", w.read)
	}
	q.ClearWriteDeadline()
	a := JSON(true)
	a.write(w, []byte("true"), "application/json", false)
	if len(w.write) != 3 || w.write[0].IsZero() || !w.write[1].IsZero() || w.write[2].Before(begin.Add(WriteTimeout)) {
		t.Errorf("beginning, waiting and answering: %v", w.write)
	}
}

func TestHoldTimeout(t *testing.T) {
	if got := (&Dispatcher{}).holdTimeout(); got != DefaultHoldTimeout {
		t.Errorf("unset: %v", got)
	}
	if got := (&Dispatcher{HoldTimeout: 7}).holdTimeout(); got != 7 {
		t.Errorf("set: %v", got)
	}
}

// deadlines records the deadlines set on a connection.
type deadlines struct {
	http.ResponseWriter
	read, write []time.Time
}

func (d *deadlines) SetReadDeadline(at time.Time) error { d.read = append(d.read, at); return nil }

func (d *deadlines) SetWriteDeadline(at time.Time) error { d.write = append(d.write, at); return nil }

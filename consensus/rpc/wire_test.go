package rpc

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
)

func TestReplyCarriesResults(t *testing.T) {
	for _, tc := range []struct {
		name   string
		res    command.Result
		err    error
		effect effect
	}{
		{"ok", command.Result{OK: true}, nil, effectFinal},
		{"no match", command.Result{}, nil, effectFinal},
		{"refused", command.Result{}, catalog.Errorf(catalog.Conflict, "node %q is taken", "n"), effectFinal},
		{"internal", command.Result{}, errors.New("bare"), effectFinal},
		{"batch", command.Result{OK: true, Batch: []command.Outcome{{OK: true}, {Err: catalog.Errorf(catalog.NotFound, "gone")}}}, nil, effectFinal},
		{"transaction", command.Result{OK: true, Data: []byte(`{"Rows":[]}`)}, nil, effectFinal},
		{"unknown", command.Result{}, effectUnknown.err("lost"), effectUnknown},
		{"nothing", command.Result{}, effectNone.err("no leader"), effectNone},
		{"unavailable without a word", command.Result{}, catalog.Errorf(catalog.Unavailable, "lost"), effectUnknown},
		{"the member's own words", command.Result{}, catalog.Errorf(catalog.Unavailable, "%w: %w", command.ErrNothingWritten, errCut), effectNone},
	} {
		t.Run(tc.name, func(t *testing.T) {
			w := httptest.NewRecorder()
			replyTo(tc.res, tc.err).send(w)
			r, err := decodeReply(w.Body)
			if err != nil || r.Effect != tc.effect {
				t.Fatalf("%+v, %v", r, err)
			}
			res, err := r.result()
			if catalog.CodeOf(err) != catalog.CodeOf(tc.err) || res.OK != tc.res.OK || len(res.Batch) != len(tc.res.Batch) || string(res.Data) != string(tc.res.Data) {
				t.Fatalf("%+v, %v", res, err)
			}
			if err != nil && !strings.HasSuffix(err.Error(), strings.TrimPrefix(tc.err.Error(), command.ErrNothingWritten.Error())) {
				t.Errorf("text %q, want %q", err, tc.err)
			}
			if tc.effect != effectFinal && strings.Count(err.Error(), "written") > 1 {
				t.Errorf("the error repeats itself: %v", err)
			}
			for i, o := range res.Batch {
				if o.OK != tc.res.Batch[i].OK || catalog.CodeOf(o.Err) != catalog.CodeOf(tc.res.Batch[i].Err) {
					t.Errorf("outcome %d: %+v", i, o)
				}
			}
		})
	}
}

// A new field in the catalog's results must be added to the reply too.
func TestReplyHasAllResultFields(t *testing.T) {
	fields := func(of any) (names []string) {
		for i := range reflect.TypeOf(of).NumField() {
			names = append(names, reflect.TypeOf(of).Field(i).Name)
		}
		return names
	}
	if got := fields(command.Result{}); !reflect.DeepEqual(got, []string{"OK", "Batch", "Data"}) {
		t.Errorf("a result has %v", got)
	}
	if got := fields(command.Outcome{}); !reflect.DeepEqual(got, []string{"OK", "Err"}) {
		t.Errorf("an outcome has %v", got)
	}
}

func TestBadReplies(t *testing.T) {
	for name, body := range map[string]string{
		"empty": "", "no JSON": "hello", "list": "[]", "cut": `{"OK":tr`, "effect": `{"Fate":"sealed"}`,
		"effect without an error": `{"Fate":"unknown"}`, "negative index": `{"Index":-1}`,
		"too long": `{"Text":"` + strings.Repeat("x", maxReplyBytes) + `"}`,
	} {
		if r, err := decodeReply(strings.NewReader(body)); err == nil {
			t.Errorf("%s: %+v", name, r)
		}
	}
	r, err := decodeReply(strings.NewReader(`{"Code":"novel","Text":"of a later version"}`))
	if err != nil || catalog.CodeOf(r.outcome.err()) != catalog.Internal {
		t.Errorf("unknown code: %+v, %v", r, err)
	}
}

func TestWait(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"": defaultWait, "0": 0, "1500": 1500 * time.Millisecond, "9223372036854775807": maxWait,
		"-1": -1, "1s": -1, "9223372036854775808": -1, "NaN": -1,
	} {
		h := http.Header{}
		if text != "" {
			h.Set(waitHeader, text)
		}
		got, err := waitOf(h)
		if want < 0 != (err != nil) || err == nil && got != want {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
	h := http.Header{}
	setWait(h, time.Now().Add(-time.Hour))
	if got, err := waitOf(h); err != nil || got != time.Millisecond {
		t.Errorf("a deadline that has passed: %v, %v", got, err)
	}
}

func FuzzReply(f *testing.F) {
	for _, r := range []reply{{}, {Effect: effectNotLeader, Leader: "10.0.0.1:8300"}, replyTo(command.Result{OK: true, Batch: []command.Outcome{{OK: true}}}, nil), replyTo(command.Result{}, effectUnknown.err("lost")), replyTo(command.Result{}, effectTooLate.err(""))} {
		body, err := json.Marshal(r)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(body)
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		r, err := decodeReply(bytes.NewReader(body))
		if err != nil {
			return
		}
		if _, err := r.result(); effectOf(err) != r.Effect && r.Effect != effectNotLeader && !(r.Effect == effectFinal && r.Code == catalog.Unavailable) {
			t.Errorf("effect %q became %q: %v", r.Effect, effectOf(err), err)
		}
	})
}

// A server answers any input, and applies only valid commands.
func FuzzApply(f *testing.F) {
	for _, c := range []command.Command{set("k"), wrapOnce(set("k"), 7), register("n"), &command.Batch{Commands: []command.Command{register("n")}}} {
		data, err := command.Encode(c)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(data)
	}
	f.Add([]byte("\x01\x07{}"))
	f.Add([]byte("\x01\x06[]"))
	f.Add([]byte("\x01!{\"0000\":\"\"}"))
	f.Fuzz(func(t *testing.T, body []byte) {
		c := &cluster{t: t, leader: "here"}
		n := &node{cluster: c, addr: "here", state: state.New()}
		c.nodes = []*node{n}
		if _, err := n.Apply(t.Context(), &command.SetLevel{Level: catalog.Level}); err != nil {
			t.Fatal(err)
		}
		before := len(c.log)

		s := &Server{cfg: ServerConfig{Address: "here", Peers: idlePeers{}, Member: n, State: n.state}}
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequest(http.MethodPost, pathApply, bytes.NewReader(body)))
		r, err := decodeReply(w.Body)
		if err != nil || r.Effect != effectFinal {
			t.Fatalf("%+v, %v", r, err)
		}
		cmd, bad := command.Decode(body)
		want, entries := catalog.Invalid, 0
		if bad == nil {
			bad = s.validate(t.Context(), cmd)
			want = catalog.CodeOf(bad)
		}
		if bad == nil {
			if txn, is := command.Parts(cmd)[0].(*command.Txn); !is || !txn.ReadOnly() {
				entries = 1
			}
		}
		if len(c.log)-before != entries || bad != nil && r.Code != want {
			t.Errorf("%v, but %d commands written: %+v", bad, len(c.log)-before, r)
		}
	})
}

package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/contrib/testkit/testwait"
)

// errEnough ends a stream once the test has seen what it needs.
var errEnough = errors.New("enough")

// followUntil records a stream's messages until enough returns true.
func followUntil(t *testing.T, c *Client, since Place, enough func(Change) bool) (messages []string, err error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testwait.Timeout)
	defer cancel()
	err = c.Changes(ctx, since, func(m Change) error {
		line := fmt.Sprintf("%s %d", m.Event, m.At.Index)
		if m.Change != nil {
			line += fmt.Sprintf(" n%d s%d c%d g%d", len(m.Change.Nodes), len(m.Change.Services), len(m.Change.Checks), len(m.Change.Gone))
		}
		messages = append(messages, line)
		if enough(m) {
			return errEnough
		}
		return nil
	})
	return messages, err
}

func TestFollowsChanges(t *testing.T) {
	a := newAgent(t, nil)
	a.apply(register("n1", "web", catalog.Passing), register("n2", "web", catalog.Passing))
	messages, err := followUntil(t, a.client(), Place{}, func(m Change) bool {
		if m.Event == "begin" {
			a.apply(register("n9", "db", catalog.Passing))
		}
		return m.Event == "change"
	})
	if want := []string{"begin 2", "change 3 n1 s1 c1 g0"}; !errors.Is(err, errEnough) || !slices.Equal(messages, want) {
		t.Errorf("%q, %v; want %q", messages, err, want)
	}
	// A resumed stream sends a heartbeat at once, and then continues.
	messages, err = followUntil(t, a.client(), Place{Index: 2}, func(m Change) bool { return m.Event != "" })
	if want := []string{" 0", "change 3 n1 s1 c1 g0"}; !errors.Is(err, errEnough) || !slices.Equal(messages, want) {
		t.Errorf("%q, %v; want %q", messages, err, want)
	}
	if messages, _ := followUntil(t, a.client(), Place{Index: 40}, func(m Change) bool { return m.Event != "" }); !slices.Contains(messages, "reset 3") {
		t.Errorf("future index: %q", messages)
	}
	nodes, err := a.client().NodeInfos(t.Context(), Query{Filter: `Node == "n9"`})
	if err != nil || len(nodes) != 1 || len(nodes[0].Services) != 1 || len(nodes[0].Checks) != 1 {
		t.Errorf("%+v, %v", nodes, err)
	}
}

// An index from another lineage cannot be resumed, even if it is not ahead of the catalog.
func TestChangesOfAnotherCatalog(t *testing.T) {
	a := newAgent(t, nil)
	a.apply(register("n1", "web", catalog.Passing), register("n2", "web", catalog.Passing))
	ours, other := catalog.Lineage{1}, catalog.Lineage{2}
	a.apply(&command.SetLineage{Lineage: ours})
	var at Place
	_, _ = followUntil(t, a.client(), Place{}, func(m Change) bool { at = m.At; return true })
	if at.Lineage != ours.String() {
		t.Errorf("begins at %+v", at)
	}
	a.apply(&command.Deregister{Node: "n2"})
	for _, tt := range []struct{ lineage, want string }{
		{ours.String(), "change"}, {"", "change"}, {other.String(), "reset"},
	} {
		var got Change
		_, _ = followUntil(t, a.client(), Place{at.Index, tt.lineage}, func(m Change) bool { got = m; return m.Event != "" })
		if got.Event != tt.want || got.At.Lineage != ours.String() {
			t.Errorf("with lineage %q: %+v", tt.lineage, got)
		}
	}
}

func TestBrokenStreams(t *testing.T) {
	for body, want := range map[string]string{
		"id: 3\nevent: begin\ndata: {\"Index\":3}\n\n": "the agent ended the stream",
		"id: x\n\n":                          "id of a message",
		"id: 4\nevent: change\ndata: {]\n\n": "data of a message",
	} {
		srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, body) }))
		c := clientOf(t, Config{Addr: srv.URL})
		if _, err := followUntil(t, c, Place{}, func(Change) bool { return false }); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", body, err, want)
		}
		c.Close()
		srv.Close()
	}
	gone := newAgent(t, nil)
	_ = gone.Close()
	_, err := followUntil(t, gone.client(), Place{}, func(Change) bool { return false })
	if _, unreachable := errors.AsType[*UnreachableError](err); !unreachable {
		t.Errorf("unreachable agent: %v", err)
	}
}

// silentStream responds with a stream that then stays silent, like a host that has lost power.
type silentStream struct{}

func (silentStream) RoundTrip(r *http.Request) (*http.Response, error) {
	body, w := io.Pipe()
	go func() {
		_, _ = io.WriteString(w, ":\n\n")
		<-r.Context().Done()
		_ = w.CloseWithError(r.Context().Err())
	}()
	return &http.Response{StatusCode: 200, Body: body, Request: r}, nil
}

func TestSilentStreamFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, err := New(Config{})
		if err != nil {
			t.Fatal(err)
		}
		c.http.Transport = silentStream{}
		start, heard := time.Now(), 0
		err = c.Changes(t.Context(), Place{Index: 7}, func(Change) error { heard++; time.Sleep(2 * maxSilence); return nil })
		if !errors.Is(err, errSilence) || heard != 1 || time.Since(start) != 3*maxSilence {
			t.Errorf("after %v, %d messages: %v", time.Since(start), heard, err)
		}
	})
}

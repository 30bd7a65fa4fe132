package remoteexec

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"muster/catalog/client"
)

func TestExecAllowed(t *testing.T) {
	list := []string{"uptime", "systemctl reload nginx", "echo *"}
	for command, want := range map[string]bool{
		"uptime": true, "uptime -p": false, "/usr/bin/uptime": false,
		"systemctl reload nginx": true, "systemctl reload": false, "systemctl reload sshd": false,
		"echo": true, "echo a b": true, "*": false, "": false,
	} {
		if got := allowed(list, strings.Fields(command)); got != want {
			t.Errorf("%q: %v, want %v", command, got, want)
		}
	}
	if allowed([]string{"systemctl reload nginx"}, []string{"systemctl", "reload nginx"}) {
		t.Error("matching ignores the boundaries between arguments")
	}
}

func TestExecArgv(t *testing.T) {
	for _, tc := range []struct {
		job   job
		allow []string
		want  string
	}{
		{job{Args: []string{"id"}}, nil, "[id]"},
		{job{Args: []string{"id"}}, []string{"id"}, "[id]"},
		{job{Args: []string{"id"}}, []string{"w"}, "remote_exec_allow"},
		{job{Command: "id"}, nil, "[/bin/sh -c id]"},
		{job{Command: "id"}, []string{"id"}, "remote_exec_allow"},
		{job{Script: []byte("id")}, []string{"id"}, "remote_exec_allow"},
		{job{Script: []byte("id")}, nil, "[/bin/sh /"},
		{job{Script: []byte("#!/bin/cat\n")}, nil, "[/"},
		{job{}, nil, "there is no command"},
	} {
		argv, cleanup, err := tc.job.argv(tc.allow)
		cleanup()
		got := fmt.Sprint(argv)
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, tc.want) {
			t.Errorf("%+v allowed %v: %s, want %s", tc.job, tc.allow, got, tc.want)
		}
	}
}

func TestExecOutput(t *testing.T) {
	keys := map[string]string{}
	o := &output{put: func(name string, text []byte) error { keys[name] = string(text); return nil }}
	_, _ = o.Write([]byte("a"))
	o.flush()
	_, _ = o.Write([]byte(strings.Repeat("b", chunkSize+1)))
	o.flush()
	o.flush()
	if len(keys) != 3 || keys["out/00000"] != "a" || len(keys["out/00001"]) != chunkSize || keys["out/00002"] != "b" {
		t.Errorf("%d keys", len(keys))
	}
	_, _ = o.Write([]byte(strings.Repeat("c", maxOutput)))
	_, _ = o.Write([]byte("never seen"))
	o.flush()
	all := 0
	for _, text := range keys {
		all += len(text)
		if strings.Contains(text, "never seen") {
			t.Error("output beyond the limit was sent")
		}
	}
	if all < maxOutput || all > maxOutput+100 {
		t.Errorf("%d bytes were sent", all)
	}
	gone := errors.New("gone")
	o = &output{put: func(string, []byte) error { return gone }}
	_, _ = o.Write([]byte("a"))
	o.flush()
	o.flush()
	if o.err != gone {
		t.Errorf("error %v", o.err)
	}
}

func TestBackgroundProcessOutlivesCommand(t *testing.T) {
	argv := []string{"/bin/sh", "-c", "sleep 600 & echo $!"}
	out := map[string]string{}
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if r.Method == http.MethodPut {
			out[path.Base(r.URL.Path)] = string(body)
			fmt.Fprint(w, "true")
			return
		}
		<-r.Context().Done() // the session lives
	}))
	defer agent.Close()
	c, err := client.New(client.Config{Addr: agent.URL})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if code, err := (&execution{client: c, session: "s", base: "b", node: "n"}).run(t.Context(), argv, time.Minute); code != 0 || err != nil {
		t.Fatal(code, err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(out["00000"]))
	if err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		t.Errorf("the background process is gone: %v", err)
	}
}

func TestExecTimeout(t *testing.T) {
	for given, want := range map[time.Duration]time.Duration{0: defaultTimeout, -1: defaultTimeout, time.Second: time.Second, 1000 * time.Hour: maxTimeout} {
		if got := (&job{Timeout: given}).timeout(); got != want {
			t.Errorf("%v became %v, want %v", given, got, want)
		}
	}
}

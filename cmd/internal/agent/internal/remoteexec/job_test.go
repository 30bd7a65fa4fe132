package remoteexec

import (
	"fmt"
	"io"
	"net/http"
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

func TestBackgroundProcessOutlivesCommand(t *testing.T) {
	argv := []string{"/bin/sh", "-c", "sleep 600 & echo $!"}
	out := map[string]string{}
	agent := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if r.Method == http.MethodPut {
			out[path.Base(r.URL.Path)] = string(body)
			fmt.Fprint(w, "true")
			return
		}
		<-r.Context().Done() // the session lives
	})
	c, err := client.New(client.Config{Via: agent})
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

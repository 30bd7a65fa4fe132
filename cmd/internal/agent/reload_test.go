package agent

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"

	"muster/contrib/testkit/testwait"
)

func TestReload(t *testing.T) {
	a := startAgent(t, "", map[string]string{"a.json": webAndDB})
	a.want("PUT", "/v1/agent/check/pass/service:db", "", 200, "")
	a.resolves("before", "db.service.consul", "192.0.2.5")

	a.write("b.json", `{"service": {"name": "new", "address": "192.0.2.7"}, "node_meta": {"rack": "7"}, "dns_config": {"node_ttl": "5s"}}`)
	changed, err := a.Reload()
	if err != nil || changed != "+1 service, DNS settings, node meta" {
		t.Fatalf("reload: %q, %v", changed, err)
	}
	a.resolves("added", "new.service.consul", "192.0.2.7")
	a.resolves("state kept", "db.service.consul", "192.0.2.5")

	if changed, err := a.Reload(); err != nil || changed != "nothing changed" {
		t.Errorf("the same again: %q, %v", changed, err)
	}
	a.write("b.json", `{"service": {"name": "new", "address": "192.0.2.7"}, "node_meta": {"rack": "7"}}`)
	if changed, err := a.Reload(); err != nil || changed != "DNS settings" {
		t.Errorf("only DNS: %q, %v", changed, err)
	}

	a.write("c.json", `{"service": {"name": "extra", "prot": 80}}`)
	if changed, err := a.Reload(); err == nil {
		t.Errorf("a broken file: reloaded with %q", changed)
	}
	if got := a.lookup("extra.service.consul"); got != "" {
		t.Errorf("a refused reload left %s behind", got)
	}
}

// A key that needs a restart keeps its running value and does not block other changes.
func TestReloadWithKeysThatNeedARestart(t *testing.T) {
	a := startAgent(t, "", map[string]string{"a.json": webAndDB})
	running := a.config().Settings(a.node.ID)
	a.write("b.json", `{"datacenter": "dc2", "retry_join": ["192.0.2.9"], "log_json": true, "enable_script_checks": true, "node_meta": {"rack": "7"},
		"services": [{"name": "new", "address": "192.0.2.7"}, {"name": "scripted", "address": "192.0.2.8", "check": {"args": ["true"], "interval": "1s"}}]}`)
	const waiting = "datacenter, retry_join, log_json, enable_script_checks, skip_leave_on_interrupt"
	for _, want := range []string{"+2 services, +1 check, node meta, leave_on_terminate", "nothing changed"} {
		if changed, err := a.Reload(); err != nil || changed != want+"; a restart of the agent is needed for "+waiting {
			t.Errorf("reload: %q, %v", changed, err)
		}
	}
	a.resolves("new", "new.service.consul", "192.0.2.7")
	a.resolves("new, in the running datacenter", "new.service.dc1.consul", "192.0.2.7")
	a.resolves("a script that may not run yet", "scripted.service.consul", "")
	now := a.config().Settings(a.node.ID)
	if got := strings.Join(now["RestartNeededFor"].([]string), ", "); got != waiting {
		t.Errorf("waiting are %s", got)
	}
	for key, was := range running {
		mayChange := slices.Contains([]string{"NodeMeta", "LeaveOnTerm", "RestartNeededFor"}, key)
		if !mayChange && !reflect.DeepEqual(now[key], was) {
			t.Errorf("%s was %v, is %v", key, was, now[key])
		}
	}
	a.write("b.json", `{}`)
	if changed, err := a.Reload(); err != nil || strings.Contains(changed, "restart") {
		t.Errorf("back again: %q, %v", changed, err)
	}
}

func TestReloadNamesSkippedFiles(t *testing.T) {
	a := startAgent(t, "", nil)
	a.write("web.conf", `{"service": {"name": "web"}}`)
	a.write("web.json~", `{}`)
	for range 2 {
		line, err := a.Reload()
		if err != nil || !strings.HasPrefix(line, "nothing changed; skipped ") || !strings.HasSuffix(line, "web.conf (its name does not end in .json or .hcl)") {
			t.Errorf("reload: %q, %v", line, err)
		}
	}
}

// A reload turns the query log on.
func TestQueryLogIsReloaded(t *testing.T) {
	a := startAgent(t, "", map[string]string{"a.json": webAndDB})
	a.resolves("up", "web.service.consul", "192.0.2.1")
	lines := a.logs.Subscribe(t.Context(), 0, true)
	a.lookup("web.service.consul")
	a.write("b.json", `{"dns_config": {"query_log": 1}}`)
	if _, err := a.Reload(); err != nil {
		t.Fatal(err)
	}
	a.lookup("nope.service.consul")
	testwait.Equal(t, "the first question written down", "nope.service.consul.", func() string {
		for {
			select {
			case line := <-lines:
				var fields struct{ Msg, Name string }
				if json.Unmarshal(line, &fields) == nil && fields.Msg == "dns query" {
					return fields.Name
				}
			default:
				return "nothing"
			}
		}
	})
}

func TestReloadNamesEveryChangedKey(t *testing.T) {
	a := startAgent(t, "", map[string]string{"a.json": webAndDB})
	for settings, want := range map[string]string{
		`"drain_on_leave": true`:                                "drain_on_leave",
		`"leave_on_terminate": true`:                            "leave_on_terminate",
		`"discard_check_output": true`:                          "discard_check_output",
		`"session_node_grace": "1s", "cut_off_grace": "1m"`:     "session_node_grace, cut_off_grace",
		`"withdraw_if_data_differs": false`:                     "withdraw_if_data_differs",
		`"enrolment": {"renewal_grace": "1h"}`:                  "enrolment.renewal_grace",
		`"strict_service_files": true, "node_meta": {"a": "b"}`: "node meta, strict_service_files",
	} {
		for _, text := range []string{"{" + settings + "}", "{}"} {
			a.write("b.json", text)
			if changed, err := a.Reload(); err != nil || changed != want {
				t.Errorf("%s: reload says %q, %v; want %q", text, changed, err, want)
			}
		}
	}
}

func TestReloadGivesEachMistakeALineOnRequest(t *testing.T) {
	a := startAgent(t, "", map[string]string{"a.json": webAndDB})
	a.write("b.json", `{"first": 1, "second": 2}`)

	for path, breaks := range map[string]int{"/v1/agent/reload": 0, "/v1/agent/reload?lines": 1} {
		status, reply := a.call("PUT", path, "")
		if status != 400 || strings.Count(reply, "unknown key") != 2 || strings.Count(reply, "\n") != breaks {
			t.Errorf("%s: %d %q, want both mistakes in %d lines", path, status, reply, breaks+1)
		}
	}
}

func TestReloadAppliesLocalScriptChecks(t *testing.T) {
	scripted := func(name string) string {
		return `{"service": {"name": "` + name + `", "address": "192.0.2.8", "check": {"args": ["true"], "interval": "1s"}}}`
	}
	a := startAgent(t, "", map[string]string{"a.json": webAndDB})
	reload := func(settings, definition string) (string, error) {
		a.write("settings.json", settings)
		a.write("script.json", definition)
		return a.Reload()
	}

	reply, err := reload(`{"enable_local_script_checks": true}`, scripted("first"))
	if want := "+1 service, +1 check, enable_local_script_checks"; err != nil || reply != want {
		t.Fatalf("turning scripts on: %q, %v; want %q", reply, err, want)
	}
	a.resolves("the first script runs without a restart", "first.service.consul", "192.0.2.8")

	if code, text := a.call("PUT", "/v1/agent/check/register", `{"Name": "x", "Args": ["true"], "Interval": "1s"}`); code == 200 {
		t.Errorf("a script is accepted over HTTP: %s", text)
	}

	if _, err := reload(`{}`, scripted("first")); err == nil || !strings.Contains(err.Error(), "script checks are off") {
		t.Errorf("turning scripts off while a file has one: %v", err)
	}

	reply, err = reload(`{"enable_script_checks": true}`, scripted("second"))
	if err != nil || !strings.Contains(reply, "a restart of the agent is needed for enable_script_checks") {
		t.Errorf("changing to the wider switch: %q, %v", reply, err)
	}
	a.resolves("scripts run until that restart", "second.service.consul", "192.0.2.8")

	if _, err := reload(`{}`, `{}`); err != nil || a.config().RunsScriptsOfFiles() {
		t.Errorf("turning scripts off together with the last one: %v", err)
	}
}

// The check's output tells the operator to take this step.
func TestReloadStartsAScriptThatWasWaiting(t *testing.T) {
	a := startAgent(t, "", map[string]string{"a.json": webAndDB})
	a.write("script.json", `{"service": {"name": "new", "address": "192.0.2.8", "check": {"args": ["true"], "interval": "1s"}}}`)

	for _, setting := range []string{"enable_script_checks", "enable_local_script_checks"} {
		a.write("settings.json", `{"`+setting+`": true}`)
		if _, err := a.Reload(); err != nil {
			t.Fatal(err)
		}
	}

	a.resolves("the script runs although its definition is unchanged", "new.service.consul", "192.0.2.8")
}

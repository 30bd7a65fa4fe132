package docker

import (
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog/pkg/restartstate"
)

// openMemory returns the memory of an agent that sees the processes of some containers.
func openMemory(t *testing.T, dir, boot string, visible ...string) *memory {
	t.Helper()
	journal, err := restartstate.Open(dir, boot, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { journal.Close() })

	m := newMemory(journal, nil)
	m.runsIn = func(id string, _ int) bool { return slices.Contains(visible, id) }
	return m
}

func TestWhatIsRecalled(t *testing.T) {
	for _, tc := range []struct {
		name, boot string
		away       time.Duration
		want       string
	}{
		{"a restart keeps all that are not seen to have ended", "first", time.Second, "docker hidden runs"},
		{"a boot keeps none", "second", time.Second, ""},
		{"nor does a long absence", "first", 2 * time.Minute, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dir := t.TempDir()
				all := map[string]*Container{}
				for _, id := range []string{"runs", "ends", "hidden", "stopped"} {
					all[id] = running(id, "")
				}

				before := openMemory(t, dir, "first", "runs", "ends", "stopped")
				before.remember(all, nil, docker, true)
				delete(all, "stopped")
				before.remember(all, nil, docker, true)
				before.journal.Close()
				time.Sleep(tc.away)

				after := openMemory(t, dir, tc.boot, "runs", "stopped")
				got, recalled := after.recall()
				for _, r := range recalled {
					got += " " + r.Container.ID
				}
				if got != tc.want {
					t.Errorf("recalled %q, want %q", got, tc.want)
				}
				if booted := after.journal.NewEpoch(); booted != (tc.boot != "first") {
					t.Errorf("a boot is noticed: %t", booted)
				}
			})
		})
	}
}

func TestRestartsDoNotExtendTheWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		m := openMemory(t, dir, "boot")
		m.remember(map[string]*Container{"a": running("a", "")}, nil, docker, true)

		restart := func(engineAnswers bool) time.Duration {
			m.journal.Close()
			time.Sleep(5 * time.Second)

			m = openMemory(t, dir, "boot")
			_, recalled := m.recall()
			m.remember(map[string]*Container{"a": recalled[0].Container}, nil, docker, engineAnswers)
			return time.Since(recalled[0].Since)
		}

		waited := []time.Duration{restart(false), restart(false), restart(true), restart(false)}
		if want := []time.Duration{0, 5 * time.Second, 10 * time.Second, 0}; !slices.Equal(waited, want) {
			t.Errorf("at each start it has waited for %v, want %v", waited, want)
		}
	})
}

func TestTheJournalHasServicesButNoSecrets(t *testing.T) {
	const labels, variables = `"db.password": "hush", "SERVICE_REGION": "eu"`, `"PASSWORD=hush", "SERVICE_NAME=a", "SERVICE_API_KEY=hush"`
	all := containersOf(t, fmt.Sprintf(web, labels, variables, published))
	rules := Rules{Host: "h"}

	ignored := running("ignored", "healthy")
	ignored.Config = Config{Env: []string{"SERVICE_DB=hush"}, Labels: map[string]string{"SERVICE_IGNORE": "1", "SERVICE_PASSWORD": "hush"}}
	ignored.State.Health.Log = []HealthLog{{Output: "hush"}}
	all[ignored.ID] = ignored

	want, _ := rules.Services(all)

	dir := t.TempDir()
	before := openMemory(t, dir, "boot")
	before.remember(all, want, docker, true)
	before.journal.Close()

	text, err := os.ReadFile(filepath.Join(dir, "journal-boot"))
	if err != nil || strings.Contains(string(text), "hush") {
		t.Errorf("the journal has a secret, or cannot be read (%v): %s", err, text)
	}

	_, recalled := openMemory(t, dir, "boot").recall()
	got, _ := rules.Services(map[string]*Container{"c1": recalled[0].Container})
	if !reflect.DeepEqual(got, want) {
		t.Errorf("the services come back as %+v, want %+v", got, want)
	}
}

func TestRecalledContainersAndALateEngine(t *testing.T) {
	start := func(t *testing.T) (*virtualPodman, *follower) {
		p, f := newVirtualPodman(), newFollower(t)
		p.hung["json"] = true
		f.exits = map[string]chan struct{}{"exits": make(chan struct{})}

		startVirtually(t, WatcherConfig{Engine: p.engine(), Listener: f, RecalledEngine: podman, Recalled: []Recalled{
			{Container: running("exits", ""), Visible: true, Since: time.Now()},
			{Container: running("hidden", ""), Since: time.Now()},
			{Container: running("runs", ""), Visible: true, Since: time.Now()},
		}})
		f.wantAfter(headStart, "podman left: exits hidden runs")
		return p, f
	}

	t.Run("it never answers", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			_, f := start(t)
			close(f.exits["exits"])
			f.wantAfter(0, "podman left: hidden runs")
			f.wantAfter(59*time.Second, "podman left: hidden runs")
			f.wantAfter(time.Second-headStart, "podman left: runs")
			f.wantAfter(time.Hour, "podman left: runs")
		})
	})

	t.Run("it answers in time", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			p, f := start(t)
			p.setHealth("hidden", "")
			p.locked(func() { clear(p.hung) })
			f.wantAfter(45*time.Second, "podman: hidden")
			f.wantAfter(time.Hour, "podman: hidden")
		})
	})
}

// The agent syncs at the first report or failure, and deregisters every container that it has not been told of by then.
func TestTheFirstReportAfterARestart(t *testing.T) {
	for _, tc := range []struct {
		name   string
		socket bool
		want   string
	}{
		{"it has a container that was restarted meanwhile", true, "podman: recalled restarted"},
		{"it comes before the engine's failure", false, "podman left: recalled"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, f := newVirtualPodman(), newFollower(t)
				p.setHealth("recalled", "")
				p.setHealth("restarted", "")

				engine := p.engine()
				if !tc.socket {
					engine.http.Transport = refusingEngine{}
				}

				recalled := []Recalled{{Container: running("recalled", ""), Since: time.Now()}}
				startVirtually(t, WatcherConfig{Engine: engine, Listener: f, RecalledEngine: podman, Recalled: recalled})
				if got := <-f.reports; got != tc.want {
					t.Errorf("the first report is %q, want %q", got, tc.want)
				}
			})
		})
	}
}

type refusingEngine struct{}

func (refusingEngine) RoundTrip(*http.Request) (*http.Response, error) { return nil, os.ErrNotExist }

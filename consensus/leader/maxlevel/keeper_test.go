package maxlevel

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"muster/catalog"
	"muster/catalog/pkg/notify"
	"muster/consensus/gossip"
)

// cluster is a set of servers that hear each other's tags.
type cluster struct {
	t        *testing.T
	dir      string
	level    int
	settings map[string]int
	wrong    string // the server whose files are wrong
	keepers  map[string]*Keeper
}

func (c *cluster) start(name string) {
	dir := filepath.Join(c.dir, name)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		c.t.Fatal(err)
	}

	k, err := Open(Config{
		Dir:            dir,
		Setting:        func() int { return c.settings[name] },
		FormerSettings: func() bool { return c.wrong == name },
		Level:          func() int { return c.level },
		Logger:         slog.New(slog.DiscardHandler),
	})
	if err != nil {
		c.t.Fatal(err)
	}

	c.keepers[name] = k
}

func (c *cluster) members() []gossip.Member {
	var members []gossip.Member
	for name, k := range c.keepers {
		tags := map[string]string{}
		k.AddTags(tags)
		members = append(members, gossip.Member{Name: name, Tags: tags})
	}

	return members
}

// take takes a step, and lets all servers hear of it. +a starts or restarts a server, and -a stops it. a=5 sets its
// max_level, and a=0 removes the key. level=5 is the cluster's new level. wrong=a gives a server wrong files, and
// wrong= corrects them.
func (c *cluster) take(step string) {
	name, value, sets := strings.Cut(step, "=")
	number, _ := strconv.Atoi(value)

	switch {
	case name == "level":
		c.level = number
	case name == "wrong":
		c.wrong = value
	case sets:
		c.settings[name] = number
	case step[0] == '+':
		c.start(step[1:])
	default:
		delete(c.keepers, step[1:])
	}

	for _, k := range c.keepers {
		if err := k.update(c.members()); err != nil {
			c.t.Fatal(err)
		}
	}
}

func TestLimit(t *testing.T) {
	newest := strconv.Itoa(catalog.Level)

	for _, tc := range []struct {
		name, steps string // after the servers a and b have started at level 5
		want        int    // 0: no limit
		marks       string // the files of b
	}{
		{name: "no setting"},
		{name: "one server has the key", steps: "a=5", want: 5, marks: "kept-level.5"},
		{name: "the key is removed", steps: "a=5 a=0", want: 5, marks: "kept-level.5"},
		{name: "and all servers restart", steps: "a=5 a=0 -a -b +b", want: 5, marks: "kept-level.5"},
		{name: "the server with the key is lost", steps: "a=5 -a", want: 5, marks: "kept-level.5"},
		{name: "all servers are replaced", steps: "a=5 +c -a -b +d -c", want: 5, marks: "kept-level.5"},
		{name: "the lowest setting counts", steps: "a=5 b=6", want: 5, marks: "kept-level.5"},
		{name: "a higher setting ends the limit", steps: "a=5 a=" + newest, want: catalog.Level, marks: "kept-level.5"},
		{name: "it may be taken back before the level rises", steps: "a=5 a=" + newest + " a=0", want: 5, marks: "kept-level.5"},
		{name: "a limit between is remembered", steps: "a=5 a=6 level=6 a=0", want: 6, marks: "kept-level.6"},
		{name: "a finished upgrade leaves nothing", steps: "a=5 a=" + newest + " level=" + newest + " a=0"},
		{name: "nor does a server that has missed it", steps: "a=5 -b a=" + newest + " level=" + newest + " a=0 +b"},
		{name: "wrong files may hide the key", steps: "wrong=a", want: 5},
		{name: "they are corrected, and have it", steps: "wrong=a a=5 wrong=", want: 5, marks: "kept-level.5"},
		{name: "they are corrected, and lack it", steps: "wrong=a wrong="},
		{name: "they count against a higher setting", steps: "wrong=a b=" + newest, want: 5},
		{name: "they do not count at the newest level", steps: "level=" + newest + " wrong=a"},
		{name: "no setting lowers a level", steps: "a=4", want: 5, marks: "kept-level.5"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := &cluster{t: t, dir: t.TempDir(), level: 5, settings: map[string]int{}, keepers: map[string]*Keeper{}}
			for step := range strings.FieldsSeq("+a +b " + tc.steps) {
				c.take(step)
			}

			if got, _ := Of(c.members()); got != tc.want {
				t.Errorf("the limit is %d, want %d", got, tc.want)
			}

			entries, err := os.ReadDir(filepath.Join(c.dir, "b"))
			if err != nil {
				t.Fatal(err)
			}

			var names []string
			for _, entry := range entries {
				names = append(names, entry.Name())
			}
			if got := strings.Join(names, " "); got != tc.marks {
				t.Errorf("b has the files %q, want %q", got, tc.marks)
			}
		})
	}
}

// The tag of a server with the newest max_level is the same before and after the level rises. The other servers' new tags
// may arrive before this server has applied the new level, so gossip does not wake it afterwards.
func TestMarkGoesWhenOnlyTheLevelChanges(t *testing.T) {
	dir := t.TempDir()
	mark := filepath.Join(dir, "kept-level.5")
	if err := os.WriteFile(mark, nil, 0o600); err != nil {
		t.Fatal(err)
	}

	synctest.Test(t, func(t *testing.T) {
		var level atomic.Int64
		var levelChanges notify.Notifier
		level.Store(5)

		k, err := Open(Config{
			Dir:          dir,
			Level:        func() int { return int(level.Load()) },
			LevelChanged: levelChanges.Changed,
			Logger:       slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Fatal(err)
		}

		servers := []gossip.Member{{Name: "a", Tags: map[string]string{tagSet: strconv.Itoa(catalog.Level)}}}
		go k.Run(t.Context(), func() ([]gossip.Member, <-chan struct{}) { return servers, nil })
		synctest.Wait()
		if _, err := os.Stat(mark); err != nil {
			t.Fatalf("before the level rises: %v, want the mark", err)
		}

		level.Store(catalog.Level)
		levelChanges.Notify()
		synctest.Wait()
		if _, err := os.Stat(mark); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("after the level has risen: the error of stat is %v, want no such file", err)
		}
	})
}

func TestLimitHoldsWhileTheDiskRefusesIt(t *testing.T) {
	c := &cluster{t: t, dir: t.TempDir(), level: 5, settings: map[string]int{"a": 5}, keepers: map[string]*Keeper{}}
	c.start("a")

	dir := filepath.Join(c.dir, "a")
	if err := os.Remove(dir); err != nil {
		t.Fatal(err)
	}

	k := c.keepers["a"]
	if err := k.update(c.members()); err == nil || k.Remembered() != 5 {
		t.Errorf("without its directory: error %v and limit %d, want an error and 5", err, k.Remembered())
	}

	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}

	c.take("a=0")
	c.take("+a")

	if got, _ := Of(c.members()); got != 5 {
		t.Errorf("after the disk is back, and a restart: the limit is %d, want 5", got)
	}
}

func TestWrongFilesAreNoLimitOfTheOperator(t *testing.T) {
	c := &cluster{t: t, dir: t.TempDir(), level: 5, wrong: "b", keepers: map[string]*Keeper{}}
	c.take("+a")
	c.take("+b")

	if got := strings.Join(Awaited(c.members()), " "); got != "b" {
		t.Errorf("the level waits for %q, want b", got)
	}

	if limit, limited := Kept(c.members()); limited {
		t.Errorf("the operator's limit is %d, want none", limit)
	}
}

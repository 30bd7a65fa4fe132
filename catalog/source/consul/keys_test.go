package consul

import (
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/client"
	"muster/catalog/command"
)

// keyRig copies the prefix app/ between muster and a fake Consul, one round at a time.
type keyRig struct {
	*testing.T
	owner  string
	muster *table
	consul *fakeConsul
	api    *client.Client
	copier *keyCopier // nil while no leader syncs
	now    time.Time
	status string
	saved  []*catalog.Pair // Consul's snapshot
}

// step runs one step of a script:
//
//	owner a=1 -b +c     write a, delete b and lock c at the owner; "receiver" likewise. 20*x=1 stands for 20 keys
//	sync                two rounds
//	elsewhere           Consul gets a key outside the prefix
//	old-token           Consul refuses the witness
//	go1.27              Consul writes JSON as that Go does
//	leader              a new leader takes over
//	off                 the sync is configured off
//	upgrade             the keys were copied by a release that kept no records
//	wipe SIDE           owner or receiver loses all data
//	restore             muster gets a new lineage, as from a snapshot
//	save, rewind        Consul saves a snapshot, and restores it: the keys get their old indexes, and later writes new ones
//	confirm, settle     the operator confirms; SettleTime passes
func (r *keyRig) step(line string) {
	words := strings.Fields(line)
	prefix := KeyPrefix{"app/", r.owner}
	inMuster := func(side string) bool { return (side == "owner") == (r.owner == OwnerMuster) }
	ours := &musterSide{applyTo{r.muster}, r.muster.state.Snapshot}
	switch words[0] {
	case "owner", "receiver":
		write := func(b *table) {
			for _, word := range words[1:] {
				writeKeys(b, word)
			}
		}
		if inMuster(words[0]) {
			write(r.muster)
		} else {
			r.consul.do(write)
		}
	case "sync":
		if r.copier == nil {
			ours.keepRecords(r.Context(), []KeyPrefix{prefix}, true, func(err error) { r.Fatal(err) })
			r.copier = &keyCopier{
				keyPlanner: keyPlanner{KeyPrefix: prefix, lossGuard: lossGuard{settle: SettleTime}},
				musterSide: ours, api: r.api, own: ourServers, log: slog.New(slog.DiscardHandler),
			}
		}
		for range 2 {
			held, err := r.copier.round(r.Context(), r.now)
			if r.status = ""; err != nil {
				r.Fatal(err)
			} else if held != nil {
				r.status = held.Error()
			}
		}
	case "leader":
		r.copier = nil
	case "off":
		r.copier = nil
		ours.keepRecords(r.Context(), nil, false, func(err error) { r.Fatal(err) })
	case "upgrade":
		r.muster.apply(&command.Register{Node: catalog.Node{Name: "c1", Address: "10.0.0.1", Meta: map[string]string{catalog.MetaCopy: "consul"}}})
	case "wipe":
		if inMuster(words[1]) {
			r.muster, r.copier = newTable(r.T), nil
		} else {
			r.consul.do(func(b *table) { *b = *newTable(r.T) })
		}
	case "restore":
		restored := newTable(r.T)
		restored.index = r.muster.index
		pairs, _ := ours.snapshot().Pairs("")
		for _, p := range pairs {
			restored.apply(&command.SetKey{Key: []byte(p.Key), Value: p.Value})
		}
		r.muster, r.copier = restored, nil
	case "save":
		r.saved, _ = r.consul.rows.state.Snapshot().Pairs("")
	case "rewind":
		r.consul.do(func(b *table) {
			reached := b.index
			*b = *newTable(r.T)
			for _, p := range slices.SortedFunc(slices.Values(r.saved), func(a, b *catalog.Pair) int { return cmp.Compare(a.ModifyIndex, b.ModifyIndex) }) {
				b.index = p.ModifyIndex - 1
				b.apply(&command.SetKey{Key: []byte(p.Key), Value: p.Value})
			}
			b.index = reached
		})
	case "old-token":
		r.consul.do(func(*table) { r.consul.oldToken = true })
	case "go1.27":
		r.consul.do(func(*table) { r.consul.go127 = true })
	case "elsewhere":
		r.consul.do(func(b *table) { b.apply(&command.SetKey{Key: []byte("other")}) })
	case "confirm":
		confirm(r.muster, prefix)
	case "settle":
		r.now = r.now.Add(SettleTime + time.Second)
	default:
		r.Fatalf("unknown step %q", line)
	}
}

func confirm(muster *table, p KeyPrefix) {
	if r, index := loadRecord(muster.state.Snapshot(), p); r.Question != "" {
		r.Confirmed = true
		muster.apply(r.store(p.Prefix, index))
	}
}

func writeKeys(b *table, word string) {
	var n int
	var rest string
	if _, err := fmt.Sscanf(word, "%d*%s", &n, &rest); err == nil {
		name, text, _ := strings.Cut(rest, "=")
		for i := range n {
			writeKeys(b, fmt.Sprintf("%s%02d=%s", name, i, text))
		}
		return
	}
	name, text, _ := strings.Cut(word, "=")
	switch key := []byte("app/" + name[1:]); name[0] {
	case '-':
		b.apply(&command.DeleteKey{Key: key})
	case '+':
		b.set("locker 10.0.0.9")
		id := fmt.Sprintf("00000000-0000-4000-8000-%012d", b.index)
		b.apply(&command.CreateSession{Session: catalog.Session{ID: id, Node: "locker", Behavior: catalog.ReleaseKeys}})
		b.apply(&command.SetKey{Key: key, Value: []byte(text), Acquire: id})
	default:
		b.apply(&command.SetKey{Key: []byte("app/" + name), Value: []byte(text)})
	}
}

// keys lists a side's keys, or counts them if they are many.
func (r *keyRig) keys(side string) string {
	b := r.muster
	if (side == "owner") != (r.owner == OwnerMuster) {
		b = r.consul.rows
	}
	pairs, _ := b.state.Snapshot().Pairs("app/")
	if len(pairs) > 5 {
		return fmt.Sprint(len(pairs), " keys")
	}
	var out []string
	for _, p := range pairs {
		out = append(out, fmt.Sprintf("%s=%s", p.Key[len("app/"):], p.Value))
	}
	return strings.Join(out, " ")
}

// Every script runs in both directions.
func TestKeys(t *testing.T) {
	for _, c := range []keyCase{
		{"into an empty side", "owner a=1 b=2; sync; owner a=3 -b c=4; sync", "a=3 c=4", ""},
		{"into an equal side", "owner a=1 b=2; receiver a=1 b=2; sync; owner -b; sync", "a=1", ""},
		{"an empty owner deletes nothing", "receiver a=1; sync; settle; sync", "a=1", `would overwrite no key, delete 1 key ("app/a") and add no key`},
		{"nor does one with other keys", "receiver 200*k=1; owner a=1; sync; settle; leader; sync", "200 keys", "delete 200 keys"},
		{"other values stay", "owner a=old; receiver a=new; sync", "a=new", "would overwrite 1 key"},
		{"a deleted key does not return", "owner a=1 b=2; receiver a=1; sync", "a=1", "add 1 key"},
		{"it starts when both are equal", "receiver a=1; sync; owner a=1; sync; owner a=2; sync", "a=2", ""},
		{"or when the operator confirms", "receiver a=0 20*k=1; owner a=1; sync; confirm; sync", "a=1", ""},
		{"a confirmation counts once", "receiver a=0; owner a=1; sync; confirm; sync; receiver b=2; sync", "a=1 b=2", "never had"},

		{"a key that the owner never had stays", "owner a=1; sync; receiver b=2; owner a=3; sync; leader; sync", "a=3 b=2", `keeps 1 key ("app/b") that`},
		{"while copies are still deleted", "owner a=1; sync; receiver b=2; owner c=3; sync; owner -a -c; sync", "b=2", "never had"},
		{"names that a URL cannot hold", "owner a//b=1 ../c=1 d/=1; sync; owner a//b=2 -../c; sync", "a//b=2 d/=1", ""},
		{"names that are not UTF-8 are not renamed", "owner a=1 b\xff=2 b\xfe=3; sync", "a=1", "not UTF-8 are not copied, and"},
		{"nor deleted at the receiver", "receiver b\xff=2; owner a=1; sync; owner -a; sync", "b\xff=2", ""},
		{"a real replacement character is copied", "owner b\ufffd=1 c\\ufffd=2; sync", "b\ufffd=1 c\\ufffd=2", ""},
		{"nor is a name renamed that has no escape", "go1.27; owner a=1 b\xff=2; sync", "a=1", "not UTF-8 are not copied, and"},
		{"nor is it deleted", "go1.27; receiver b\xff=2; owner a=1; sync; owner -a; sync", "b\xff=2", ""},
		{"nor does it overwrite its likeness", "go1.27; owner b\ufffd=1 b\xff=2; sync", "b\ufffd=1", "not UTF-8 are not copied, and"},

		{"a locked key is not overwritten", "owner a=1 b=1; sync; receiver +a=mine; owner a=2 b=2; sync", "a=mine b=2", `hold 1 key ("app/a")`},
		{"nor deleted", "owner a=1; sync; receiver +a=mine; owner -a; sync", "a=mine", "hold 1 key"},
		{"not even after a confirmation", "receiver +a=mine +b=mine c=1; owner a=1; sync; confirm; sync", "a=mine b=mine", "hold 2 keys"},

		{"the next leader goes on", "owner a=1 b=2; sync; leader; owner a=3 -b c=4; sync", "a=3 c=4", ""},
		{"but not over writes since the last one", "owner a=1; sync; leader; receiver a=2; sync", "a=2", "would overwrite 1 key"},
		{"a sync that was off starts over", "owner a=1; sync; off; receiver a=2; owner a=3; sync", "a=2", "would overwrite 1 key"},
		{"so does a restored muster", "owner a=1; sync; restore; owner a=2; sync", "a=1", "would overwrite 1 key"},
		{"a wiped owner deletes nothing", "owner a=1 b=2 a=3 a=4; sync; wipe owner; owner c=1; sync; settle; sync", "a=4 b=2", "delete 2 keys"},
		{"a wiped receiver is filled", "owner a=1 b=2; sync; wipe receiver; sync", "a=1 b=2", ""},
		{"an upgrade goes on", "upgrade; receiver a=1 b=2; owner a=3 b=2 c=4; sync; owner -b; sync", "a=3 c=4", ""},
		{"with a deletion that was not copied yet", "upgrade; receiver a=1 b=2 c=3; owner a=1 b=2 c=3 -c; sync", "a=1 b=2", ""},
		{"also if that is half of the keys", "upgrade; receiver a=1 b=2; owner a=3 b=2 -b; sync", "a=3", ""},
		{"unless the keys are no copies", "upgrade; receiver a=1 b=2 c=3; owner a=3; sync", "a=1 b=2 c=3", "delete 2 keys"},

		{"a few keys are deleted", "owner 20*k=1; sync; owner 5*-k; sync", "15 keys", ""},
		{"most are missing at once", "owner 20*k=1; sync; owner 18*-k; sync", "20 keys", "18 of 20 keys"},
		{"for long", "owner 20*k=1; sync; owner 18*-k; sync; settle; sync", "k18=1 k19=1", ""},
		{"all are missing", "owner 20*k=1; sync; owner 20*-k; sync; settle; sync", "20 keys", "has none"},
		{"on purpose", "owner 20*k=1; sync; owner 20*-k; sync; confirm; sync", "", ""},
	} {
		for _, owner := range []string{OwnerConsul, OwnerMuster} {
			c.run(t, owner)
		}
	}
}

func TestRestoredConsul(t *testing.T) {
	const saved = "owner a=old b=1 c=1; sync; save; "
	for _, c := range []keyCase{
		{"no write follows", saved + "owner n=new; sync; rewind; sync", "a=old b=1 c=1 n=new", "delete 1 key"},
		{"a value goes back", saved + "owner a=new n=new; sync; rewind; owner c=2; sync", "a=new b=1 c=1 n=new", "overwrite 2 keys"},
		{"while no leader copies", saved + "owner a=new; sync; leader; rewind; owner c=2; sync", "a=new b=1 c=1", "overwrite 2 keys"},
		{"a deleted key returns", saved + "owner -b; sync; rewind; owner c=2; sync", "a=old c=1", "add 1 key"},
		{"a new key vanishes", saved + "owner n=new; sync; rewind; elsewhere; sync", "a=old b=1 c=1 n=new", "delete 1 key"},
		{"the operator confirms", saved + "owner a=new n=new; sync; rewind; owner c=2; sync; confirm; sync; owner -b; sync", "a=old c=2", ""},
		{"the prefix had not changed", saved + "elsewhere; sync; rewind; owner c=2; sync", "a=old b=1 c=2", ""},
		{"a write that waits for a lock is no restore", saved + "receiver +a=old; owner a=new; sync; owner b=2; sync; leader; sync", "a=old b=2 c=1", "hold 1 key"},
	} {
		c.run(t, OwnerConsul)
		c.name, c.script = c.name+", without a witness", "old-token; "+c.script
		c.run(t, OwnerConsul)
	}
	for _, c := range []keyCase{ // only the witness shows these
		{"a new key vanishes, and a write follows", saved + "owner n=new; sync; rewind; owner c=2; sync", "a=old b=1 c=1 n=new", "delete 1 key"},
		{"or a deletion", saved + "owner n=new; sync; rewind; owner -c; sync", "a=old b=1 c=1 n=new", "delete 2 keys"},
		{"under the next leader", saved + "owner n=new; sync; leader; rewind; owner m=1; sync", "a=old b=1 c=1 n=new", "delete 1 key"},
		{"the snapshot has no keys there", "elsewhere; save; owner a=1; sync; rewind; elsewhere; sync", "a=1", "delete 1 key"},
		{"deletions go on after the confirmation", saved + "owner n=new; sync; rewind; owner c=2; sync; confirm; sync; owner m=1; sync; owner -m -a; sync", "b=1 c=2", ""},
	} {
		c.run(t, OwnerConsul)
	}
}

// Only Consul can be written to as a receiver.
func TestChangedCopyIsRepaired(t *testing.T) {
	keyCase{"in Consul", "owner a=1 b=1; sync; receiver a=2 -b; sync", "a=1 b=1", ""}.run(t, OwnerMuster)
}

func TestReadKeysMarksGarbledNames(t *testing.T) {
	r := newKeyRig(t, OwnerConsul)
	r.step("owner b\xfe=1 b\xff=2 b\ufffd=3")
	got, err := ReadKeys(t.Context(), r.api, "app/")
	if want := map[string]string{"app/b\ufffd": `"3"`, "app/b\ufffd (its name is not UTF-8)": `"1" and "2"`}; err != nil || !maps.Equal(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

// keyCase is a script, with the receiver's keys and a part of the status after it.
type keyCase struct{ name, script, receiver, status string }

func (c keyCase) run(t *testing.T, owner string) {
	t.Run(c.name+"/"+owner, func(t *testing.T) {
		r := newKeyRig(t, owner)
		for line := range strings.SplitSeq(c.script, "; ") {
			r.step(line)
		}
		if got := r.keys("receiver"); got != c.receiver {
			t.Errorf("the receiver has %q, want %q", got, c.receiver)
		}
		if !strings.Contains(cmp.Or(r.status, "in sync"), cmp.Or(c.status, "in sync")) {
			t.Errorf("status %q, want %q", r.status, c.status)
		}
	})
}

func newKeyRig(t *testing.T, owner string) *keyRig {
	r := &keyRig{T: t, owner: owner, muster: newTable(t), consul: newFakeConsul(t), now: time.Now()}
	r.api = r.consul.client(t)
	return r
}

// A session locks a key at the receiver after the plan was made.
func TestLockDuringCopy(t *testing.T) {
	for _, owner := range []string{OwnerConsul, OwnerMuster} {
		r := newKeyRig(t, owner)
		r.step("owner a=1 b=1")
		r.step("sync")
		b, write := r.muster, r.copier.writeOurs
		if owner == OwnerMuster {
			b, write = r.consul.rows, r.copier.writeTheirs
		}
		planned := ourKeys(b.state.Snapshot(), "app/")
		r.step("receiver +a=mine +b=mine")
		for _, p := range []keyPlan{{write: []string{"app/a"}}, {remove: []string{"app/b"}}} {
			if write(t.Context(), &p, keySet{keys: map[string]value{"app/a": {Value: []byte("2")}}}, planned) == nil {
				t.Errorf("%s: %+v reports no error", owner, p)
			}
		}
		if got := r.keys("receiver"); got != "a=mine b=mine" {
			t.Errorf("%s: the receiver has %s", owner, got)
		}
	}
}

func TestWritesToKeysOfConsul(t *testing.T) {
	txn := func(verb, key string) command.Command {
		return &command.Txn{Ops: []command.TxnOp{{KV: &command.TxnKV{Verb: verb, Key: []byte(key)}}}}
	}
	for name, c := range map[string]struct {
		command command.Command
		refused bool
	}{
		"set":                     {&command.SetKey{Key: []byte("app/x")}, true},
		"a confirmation":          {&command.SetKey{Key: []byte(recordKey("m"))}, false},
		"set elsewhere":           {&command.SetKey{Key: []byte("apple")}, false},
		"delete":                  {&command.DeleteKey{Key: []byte("app/x")}, true},
		"delete a tree around it": {&command.DeleteKey{Key: []byte("a"), Tree: true}, true},
		"delete a key before it":  {&command.DeleteKey{Key: []byte("a")}, false},
		"once":                    {&command.Once{Command: &command.SetKey{Key: []byte("app/x")}}, true},
		"batch":                   {&command.Batch{Commands: []command.Command{&command.SetKey{Key: []byte("b")}, &command.SetKey{Key: []byte("app/x")}}}, true},
		"lock":                    {txn("lock", "app/x"), true},
		"cas":                     {txn("cas", "app/x"), true},
		"delete-cas":              {txn("delete-cas", "app/x"), true},
		"delete-tree":             {txn("delete-tree", ""), true},
		"get":                     {txn("get", "app/x"), false},
		"a service":               {&command.Register{Node: catalog.Node{Name: "app/"}}, false},
	} {
		if _, is := writesBelow(c.command, []string{"m", "app/"}); is != c.refused {
			t.Errorf("%s: refused %t", name, is)
		}
	}
}

package state

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/pkg/levels"
)

// releasedLevel is the level of the last release.
const releasedLevel = 10

// followAsRelease applies a source's new changes as the release of a level decodes them.
func followAsRelease(t *testing.T, follower, source *State, level int) {
	t.Helper()
	changes, _, _ := source.Changes().Since(follower.Applied())
	for _, change := range ForLevel(changes, level) {
		sent, err := change.decoded()
		if err != nil {
			t.Fatal(err)
		}
		for _, part := range command.Parts(logged(t, sent)) {
			if _, err := follower.Apply(change.Index, levels.At(level, part)); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func TestChangeOfOnlyALaterField(t *testing.T) {
	waiting := catalog.TagRule{Tag: "primary", Lock: "leader"}
	for name, c := range map[string]struct{ from, to *command.Register }{
		"a new limit":     {withLevel5(0), withLevel5(1)},
		"another limit":   {withLevel5(1), withLevel5(2)},
		"a removed limit": {withLevel5(1), withLevel5(0)},
		"a new rule":      {withLevel5(0), withLevel5(0, waiting)},
		"a removed rule":  {withLevel5(0, waiting), withLevel5(0)},
	} {
		for level := catalog.LevelDigests; level <= catalog.Level; level++ {
			t.Run(fmt.Sprint(name, " at level ", level), func(t *testing.T) {
				source := New()
				apply(t, source, &command.SetLevel{Level: level}, c.from, c.to, c.to)
				want := uint64(2)
				if level >= catalog.LevelFields {
					want = 3
				}
				for release := catalog.LevelDigests; release <= catalog.Level; release++ {
					follower := NewFollower()
					followAsRelease(t, follower, source, release)
					now := follower.Snapshot()
					if now.FeedDigest(release) != source.Snapshot().FeedDigest(release) {
						t.Errorf("a follower of level %d differs", release)
					}
					i := now.Instance("n3", "web3")
					if !i.SameDefinition(levels.At(min(level, release), c.to.Instance)) {
						t.Errorf("a follower of level %d has %+v", release, i)
					}
					got := []uint64{i.ModifyIndex, now.ServiceIndex("web").Index, now.NodeIndex("n3").Index}
					if !slices.Equal(got, []uint64{want, want, want}) {
						t.Errorf("a follower of level %d has the indexes %v, want %d", release, got, want)
					}
				}
			})
		}
	}
}

func TestDigestCoversAFieldFromItsLevelOn(t *testing.T) {
	type row struct {
		Name string
		By   string `json:",omitempty" level:"6"`
	}
	for copied, first := range map[bool]audience{true: 6, false: serversOnly} {
		rows := rowType[row]{copied: copied}
		var with, without rowSums
		rows.count(new(hasher), &with, &row{"a", "b"}, 1)
		rows.count(new(hasher), &without, &row{"a", ""}, 1)
		for who := range serversOnly + 1 {
			if covers := with.upTo(who) != without.upTo(who); covers != (who >= first) {
				t.Errorf("copied: %v; the digest of audience %d covers the field: %v", copied, who, covers)
			}
		}
		if rows.count(new(hasher), &with, &row{"a", "b"}, -1); with != (rowSums{}) {
			t.Errorf("a removed row leaves %x", with.hashes)
		}
	}
}

func TestOnlyInstancesNeedPutLaterFields(t *testing.T) {
	for _, row := range []reflect.Type{reflect.TypeFor[catalog.Node](), reflect.TypeFor[catalog.Check]()} {
		for f := range row.Fields() {
			if levels.Of(f) >= catalog.LevelFields && f.Name != "LateCause" { // setCondition stores that one
				t.Errorf("putNode and putCheck must treat a change of only %s as putLaterFields does", f.Name)
			}
		}
	}

	if levels.Newest[catalog.Locality]() > 0 {
		t.Error("putNode must treat a change of only a later field of the locality as putLaterFields does")
	}

	if replicated := fullCheckDefinition().Probe(); levels.At(0, replicated) != replicated {
		t.Error("putCheck must treat a change of only a later field of the definition as putLaterFields does. " +
			`If observers do not need the field, see "Options that stay at the agent" in DESIGN.md`)
	}
}

// storedStructs returns the structs in all commands, rows and definitions, by name.
func storedStructs(t *testing.T) map[string]reflect.Type {
	found := map[string]reflect.Type{}
	var visit func(of reflect.Type, inMap bool)
	visit = func(of reflect.Type, inMap bool) {
		switch of.Kind() {
		case reflect.Pointer, reflect.Slice, reflect.Map:
			visit(of.Elem(), inMap || of.Kind() == reflect.Map)
		case reflect.Struct:
			for f := range of.Fields() {
				if inMap && levels.Of(f) > 0 {
					t.Errorf("%v.%s is inside a map, where its level has no effect", of, f.Name)
				}
				if isStored(of, f) {
					found[of.String()] = of
					visit(f.Type, inMap)
				}
			}
		}
	}
	visit(reflect.TypeFor[catalog.ServiceDefinition](), false)
	for kind := range 256 {
		if c, err := command.Decode([]byte{1, byte(kind), '{', '}'}); err == nil {
			visit(reflect.TypeOf(c), false)
		}
	}
	for _, d := range schema.all {
		visit(reflect.ValueOf(d).Elem().FieldByName("redact").Type().In(0), false)
	}
	return found
}

func isStored(of reflect.Type, f reflect.StructField) bool {
	return f.IsExported() && f.Tag.Get("json") != "-" && !staysAtAgent(of, f)
}

// A struct that a release stores gets new fields only with a tag `level`. The file changes only with releasedLevel.
func TestNewFieldsHaveALevel(t *testing.T) {
	released := map[string]string{}
	for name, of := range storedStructs(t) {
		released[name] = name + ":"
		for f := range of.Fields() {
			level := levels.Of(f)
			key, options, _ := strings.Cut(f.Tag.Get("json"), ",")
			omitted := options == "omitzero" || options == "omitempty" && f.Type.Kind() != reflect.Struct
			if level > catalog.Level || level > 0 && !omitted {
				t.Errorf("%s.%s needs a level up to %d, and omitempty or omitzero", name, f.Name, catalog.Level)
			}
			if isStored(of, f) && level <= releasedLevel {
				released[name] += strings.TrimSuffix(fmt.Sprintf(" %s@%d", cmp.Or(key, f.Name), level), "@0")
			}
		}
		released[name] += "\n"
	}
	want, err := os.ReadFile(fmt.Sprintf("testdata/level%d_fields.txt", releasedLevel))
	if err != nil {
		t.Fatalf("%v; its content is:\n%s", err, strings.Join(slices.Sorted(maps.Values(released)), ""))
	}
	for line := range strings.Lines(string(want)) {
		if name, _, _ := strings.Cut(line, ":"); released[name] != line {
			t.Errorf("a new field needs the tag level:\"%d\", unless it stays at the agent (see DESIGN.md)\ngot  %swant %s",
				releasedLevel+1, released[name], line)
		}
	}
}

package state

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"muster/catalog"
	"muster/catalog/command"
)

// observed returns the definition of a check with the given number of observers.
func observed(observers int) *catalog.CheckDefinition {
	return &catalog.CheckDefinition{TCP: "10.0.0.9:80", Interval: time.Second, Observers: observers, Status: catalog.Passing}
}

func statusesOf(letters string) []catalog.Status {
	var out []catalog.Status
	for _, l := range letters {
		out = append(out, map[rune]catalog.Status{'p': catalog.Passing, 'w': catalog.Warning, 'c': catalog.Critical}[l])
	}
	return out
}

func TestMedianStatus(t *testing.T) {
	for _, c := range []struct {
		now, observed string
		expected      int
		want          string
	}{
		{"c", "", 0, "c"}, {"p", "", 1, "p"}, {"p", "", 3, "p"}, // no reports
		{"c", "p", 1, "p"}, {"p", "c", 1, "c"}, {"c", "w", 1, "w"}, // one of one
		{"c", "p", 2, "c"}, {"c", "p", 3, "c"}, // at most half have reported
		{"c", "pp", 3, "p"}, {"c", "pp", 4, "c"}, {"c", "ppp", 5, "p"}, // more than half have
		{"c", "pc", 2, "c"}, {"p", "pc", 2, "p"}, {"w", "pc", 2, "w"}, // a tie changes nothing
		{"c", "pw", 2, "w"}, {"p", "wc", 2, "w"}, // it moves only as far as the two middle values
		{"p", "cpp", 3, "p"}, {"p", "ppc", 3, "p"}, {"c", "ccp", 3, "c"}, {"c", "pcc", 3, "c"}, // one of three is wrong
		{"p", "cpc", 3, "c"}, {"c", "cpp", 3, "p"}, // two agree
		{"p", "pwc", 3, "w"}, {"c", "wwp", 3, "w"}, // the median
		{"c", "ppcc", 4, "c"}, {"p", "ppcc", 4, "p"}, {"c", "pppc", 4, "p"}, {"p", "cccp", 4, "c"}, // four
		{"p", "ppccc", 5, "c"}, {"c", "pppcc", 5, "p"}, // five
		{"p", "cc", 1, "c"}, // more than expected: one has not retracted yet
	} {
		got := medianStatus(statusesOf(c.now)[0], statusesOf(c.observed), c.expected)
		if got != statusesOf(c.want)[0] {
			t.Errorf("now %s, observed %q of %d: %s", c.now, c.observed, c.expected, got)
		}
	}
}

// agent registers a node whose agent is alive and observes others.
func agent(name, observes string) command.Command {
	return &command.Register{Node: catalog.Node{Name: name, Address: "10.0.0.1", Meta: map[string]string{catalog.MetaObserves: observes}},
		Checks: []*catalog.Check{{ID: catalog.SerfHealth, Status: catalog.Passing}}}
}

func setHealth(name string, s catalog.Status) command.Command {
	return &command.SetStatus{Node: name, CheckID: catalog.SerfHealth, Status: s}
}

// sees returns an observer's result for TestObserve's check.
func sees(observer string, s catalog.Status) command.Command {
	return &command.Observe{Node: "ext", CheckID: "up", Observer: observer, Defined: 5, Status: s, Output: observer + " says " + string(s)}
}

// external registers that check on a node without an agent.
func external(observers int) command.Command {
	return &command.Register{Node: catalog.Node{Name: "ext", Address: "10.0.0.9"}, Instance: &catalog.Instance{ID: "db", Name: "db"},
		Checks: []*catalog.Check{{ID: "up", ServiceID: "db", Status: catalog.Critical, Definition: observed(observers)}}}
}

// Each case lists commands for three agents and an initially critical check, and the expected outcome.
func TestObserve(t *testing.T) {
	p, w, c := catalog.Passing, catalog.Warning, catalog.Critical
	for name, run := range map[string]struct {
		observers int
		commands  []command.Command
		status    catalog.Status
		rows      string // observers with a stored result
		output    string // expected prefix
	}{
		"nobody has looked":             {3, nil, c, "", ""},
		"one of three":                  {3, []command.Command{sees("a1", p)}, c, "a1", ""},
		"two of three":                  {3, []command.Command{sees("a1", p), sees("A2", p)}, p, "a1 a2", "a1 says passing"},
		"one liar":                      {3, []command.Command{sees("a1", p), sees("a2", p), sees("a3", c)}, p, "a1 a2 a3", "a1 says passing"},
		"a liar who is first":           {3, []command.Command{sees("a1", p), sees("a2", c), sees("a3", c)}, c, "a1 a2 a3", "a2 says critical"},
		"all change their mind":         {3, []command.Command{sees("a1", p), sees("a2", p), sees("a1", c), sees("a2", c)}, c, "a1 a2", "a1 says critical"},
		"three of three opinions":       {3, []command.Command{sees("a1", p), sees("a2", w), sees("a3", c)}, w, "a1 a2 a3", "a2 says warning"},
		"one of one":                    {1, []command.Command{sees("a2", p)}, p, "a2", "a2 says passing"},
		"five asked for, three there":   {5, []command.Command{sees("a1", p), sees("a2", p)}, p, "a1 a2", "a1"},
		"two asked for, a tie":          {2, []command.Command{sees("a1", p), sees("a2", p), sees("a2", c)}, p, "a1 a2", "a1"},
		"a dead one has no say":         {3, []command.Command{sees("a1", p), sees("a2", p), sees("a3", c), sees("a2", c), setHealth("a3", c), setHealth("a2", c)}, p, "a1", "a1"},
		"what a dead one says is late":  {3, []command.Command{setHealth("a1", c), sees("a1", p)}, c, "", ""},
		"a removed one has no say":      {1, []command.Command{sees("a1", p), sees("a2", c), &command.Deregister{Node: "a2"}, sees("a1", p)}, p, "a1", "a1"},
		"one who came back has a say":   {1, []command.Command{setHealth("a1", c), setHealth("a1", p), sees("a1", p)}, p, "a1", "a1"},
		"one who is willing no more":    {1, []command.Command{sees("a1", p), agent("a1", "0"), sees("a1", c)}, p, "", "a1"},
		"a stranger":                    {1, []command.Command{sees("nobody", p)}, c, "", ""},
		"all abstain":                   {3, []command.Command{sees("a1", ""), sees("a2", ""), sees("a3", "")}, c, "a1 a2 a3", ""},
		"two abstain":                   {3, []command.Command{sees("a1", ""), sees("a2", ""), sees("a3", p)}, p, "a1 a2 a3", "a3"},
		"one retracts":                  {3, []command.Command{sees("a1", p), sees("a2", p), &command.Observe{Node: "ext", CheckID: "up", Observer: "a1", Retract: true}}, p, "a2", "a1"},
		"registered again":              {1, []command.Command{sees("a1", p), external(1)}, p, "a1", "a1"},
		"registered with another probe": {1, []command.Command{sees("a1", p), external(2), sees("a1", p)}, c, "", ""},
		"the check is gone":             {1, []command.Command{sees("a1", p), &command.Deregister{Node: "ext", CheckID: "up"}, external(1), sees("a1", p)}, c, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := New()
			apply(t, s, &command.SetKey{Key: []byte("k")}, agent("a1", "9"), agent("a2", "9"), agent("a3", "9"), external(run.observers))
			for i, command := range run.commands {
				s.Apply(uint64(10+i), command) // some fail
			}
			snap := s.Snapshot()
			k := snap.Check("ext", "up")
			var rows []string
			for _, o := range snap.Observations("ext", "up") {
				rows = append(rows, o.Observer)
			}
			if k.Status != run.status || strings.Join(rows, " ") != run.rows || !strings.HasPrefix(k.Output, run.output) {
				t.Errorf("%s %q by %v", k.Status, k.Output, rows)
			}
			if snap.NeedsAggregation(k) {
				t.Error("is unsettled")
			}
		})
	}
}

// The owner is one of the check's observers and has one vote.
func TestOwnerObserves(t *testing.T) {
	own := func(s catalog.Status) command.Command {
		return &command.Register{Node: catalog.Node{Name: "a1"}, SkipNodeUpdate: true, Own: true, Checks: []*catalog.Check{{ID: "up", Status: s, Definition: &catalog.CheckDefinition{TCP: "h:1", Observers: 3}}}}
	}
	by := func(observer string, s catalog.Status) command.Command {
		return &command.Observe{Node: "a1", CheckID: "up", Observer: observer, Defined: 4, Status: s}
	}
	s := New()
	apply(t, s, agent("a1", "0"), agent("a2", "9"), agent("a3", "9"), own(catalog.Passing))
	for i, step := range []struct {
		command command.Command
		want    catalog.Status
	}{
		{by("a2", catalog.Critical), catalog.Critical}, {by("a3", catalog.Passing), catalog.Passing},
		{&command.Observe{Node: "a1", CheckID: "up", Observer: "a1", Status: catalog.Critical}, catalog.Critical}, {own(catalog.Passing), catalog.Passing},
		{setHealth("a2", catalog.Critical), catalog.Passing}, {by("a3", catalog.Critical), catalog.Passing}, // two are left, and a tie
		{setHealth("a3", catalog.Critical), catalog.Passing}, {own(catalog.Critical), catalog.Critical}, // it is the only one left
	} {
		if _, err := s.Apply(uint64(10+i), step.command); err != nil {
			t.Fatal(err)
		}
		if got := s.Snapshot().Check("a1", "up").Status; got != step.want {
			t.Errorf("step %d: %s, want %s", i, got, step.want)
		}
	}
	snap := s.Snapshot()
	if k := snap.AsSeenBy("a1", snap.Check("a1", "up")); k.Status != catalog.Critical {
		t.Errorf("as seen by its owner it is %q", k.Status)
	}
	if k := snap.AsSeenBy("a2", snap.Check("a1", "up")); k.Status != "" {
		t.Errorf("status seen by a dead observer is %q", k.Status)
	}
}

// If expected observers die without reporting, the check needs aggregation.
func TestNeedsAggregation(t *testing.T) {
	s := New()
	apply(t, s, agent("a1", "9"), agent("a2", "9"), agent("a3", "9"), agent("a4", "0"), external(3))
	apply := func(i uint64, c command.Command) {
		if _, err := s.Apply(i, c); err != nil {
			t.Fatal(err)
		}
	}
	apply(10, sees("a1", catalog.Passing))
	apply(11, setHealth("a2", catalog.Critical))
	if _, changed := s.Snapshot().Observed(); true {
		apply(12, setHealth("a3", catalog.Critical))
		select {
		case <-changed:
		default:
			t.Error("the death of an observer fires no watch")
		}
	}
	snap := s.Snapshot()
	if k := snap.Check("ext", "up"); k.Status != catalog.Critical || !snap.NeedsAggregation(k) {
		t.Errorf("%s, unsettled %v", k.Status, snap.NeedsAggregation(k))
	}
	apply(13, sees("a1", catalog.Passing))
	if k := s.Snapshot().Check("ext", "up"); k.Status != catalog.Passing {
		t.Error(k.Status)
	}
	if all := snap.Observers(); len(all) != 1 || all[0].Name != "a1" {
		t.Errorf("observers %v", all)
	}
}

func TestValidateObserved(t *testing.T) {
	for want, d := range map[string]catalog.CheckDefinition{
		"":              {HTTP: "http://h/", Interval: time.Second, Observers: 3},
		"args":          {Args: []string{"x"}, Interval: time.Second, Observers: 2},
		"file":          {File: "/etc/passwd", Interval: time.Second, Observers: 2},
		"ttl":           {TTL: time.Second, Observers: 2},
		"alias_service": {AliasService: "x", Observers: 2},
		"tls_ca_file":   {TCP: "h:1", TLSCAFile: "/x", Interval: time.Second, Observers: 2},
		"pid":           {TCP: "h:1", Pid: 1, Interval: time.Second, Observers: 2},
		"observers":     {TCP: "h:1", Interval: time.Second, Observers: catalog.MaxObservers + 1},
	} {
		d.Name = "c"
		got := d.Validate(false)
		if want == "" && len(got) > 0 || want != "" && (len(got) == 0 || got[0].Field != want) {
			t.Errorf("%s: %v", want, got)
		}
	}
	local := catalog.CheckDefinition{Name: "c", Args: []string{"x"}, Interval: time.Second, Observers: 1}
	if got := local.Validate(false); len(got) > 0 {
		t.Errorf("the owner alone: %v", got)
	}
}

// drawObserved draws a command about observers of the model's nodes.
func drawObserved(t *rapid.T) command.Command {
	name := func(label string) string { return rapid.SampledFrom([]string{"n1", "N1", "n2", "n3"}).Draw(t, label) }
	status := func() catalog.Status {
		return rapid.SampledFrom([]catalog.Status{catalog.Passing, catalog.Warning, catalog.Critical}).Draw(t, "status")
	}
	node := name("node")
	switch rapid.IntRange(0, 3).Draw(t, "observed") {
	case 0:
		return &command.Register{Node: catalog.Node{Name: node, Address: "10.0.0.1", Meta: map[string]string{catalog.MetaObserves: fmt.Sprint(rapid.IntRange(0, 1).Draw(t, "observes"))}},
			Checks: []*catalog.Check{{ID: catalog.SerfHealth, Status: status()}}}
	case 1:
		return &command.Register{Node: catalog.Node{Name: node, Address: "10.0.0.1"}, SkipNodeUpdate: true, Own: rapid.Bool().Draw(t, "own"),
			Checks: []*catalog.Check{{ID: "c1", Status: status(), Definition: observed(rapid.IntRange(0, 3).Draw(t, "observers"))}}}
	default:
		return &command.Observe{Node: node, CheckID: "c1", Observer: name("observer"), Defined: rapid.Uint64Range(0, 20).Draw(t, "defined"), Status: status(), Retract: rapid.Bool().Draw(t, "retract")}
	}
}

// Every observation belongs to an observed check and a valid observer, and a restored state equals the original.
func TestObservationsHold(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := New()
		for i := range uint64(60) {
			if rapid.IntRange(0, 9).Draw(t, "removal") == 0 {
				s.Apply(i+1, &command.Deregister{Node: rapid.SampledFrom([]string{"n1", "n2", "n3"}).Draw(t, "gone")})
			}
			s.Apply(i+1, drawObserved(t))
			checkInvariants(t, s.Snapshot())
		}
		snap := s.Snapshot()
		for o := range tablesOf(snap).observations.rows(byID, nil) {
			k := snap.Check(o.Node, o.CheckID)
			if k == nil || k.Definition == nil || !catalog.EqualFold(o.Node, o.Observer) && !tablesOf(snap).observes(o.Observer) {
				t.Fatalf("%+v of %+v", o, k)
			}
		}
		var before, after bytes.Buffer
		other := New()
		if err := snap.Persist(&before); err != nil {
			t.Fatal(err)
		}
		if err := other.Restore(bytes.NewReader(before.Bytes())); err != nil {
			t.Fatal(err)
		}
		if err := other.Snapshot().Persist(&after); err != nil || !bytes.Equal(before.Bytes(), after.Bytes()) {
			t.Fatalf("a restored state differs: %v", err)
		}
	})
}

// The change log names a check whose status changed because an observer died.
func TestAggregatedCheckIsTouched(t *testing.T) {
	s := New()
	apply(t, s, &command.SetKey{Key: []byte("k")}, agent("a1", "9"), agent("a2", "9"), agent("a3", "9"), external(3))
	apply(t, s, sees("a1", catalog.Passing), sees("a2", catalog.Passing), sees("a3", catalog.Critical), sees("a2", catalog.Critical))
	at := s.Applied()
	apply(t, s, sees("a2", catalog.Passing), &command.Deregister{Node: "a1"}, setHealth("a2", catalog.Critical))
	steps, _, _ := s.Changes().Since(at)
	var touched []RowRef
	for _, step := range steps[1:] {
		var err error
		if touched, err = step.Touched(touched); err != nil {
			t.Fatal(err)
		}
	}
	if k := s.Snapshot().Check("ext", "up"); k.Status != catalog.Critical {
		t.Fatal(k.Status)
	}
	if !slices.Contains(touched, RowRef{Node: "ext", CheckID: "up"}) {
		t.Errorf("touched %v", touched)
	}
}

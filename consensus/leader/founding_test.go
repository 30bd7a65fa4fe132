package leader

import (
	"cmp"
	"context"
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/consensus"
	"muster/consensus/gossip"
)

// knownServers builds servers from a description like "s1 3, s2 failed data". A number is bootstrap_expect.
func knownServers(t *testing.T, text string) (known []gossip.Member) {
	t.Helper()

	for server := range strings.SplitSeq(text, ", ") {
		words := strings.Fields(server)
		m := member(t, words[0]+" server", time.Now())
		m.Tags = map[string]string{}

		for _, word := range words[1:] {
			switch word {
			case "failed", "left":
				m.Status = gossip.Status(word)
			case "remembered":
				m.Remembered = true
			case "data":
				m.Tags[TagState] = "1"
			case "dev":
				m.Tags[TagDev] = DevJoined
			case "joining":
				m.Tags[TagDev] = DevJoining
			default:
				n, err := strconv.Atoi(word)
				if err != nil {
					t.Fatal(err)
				}
				m.Expect = n
			}
		}

		known = append(known, m)
	}

	return known
}

func TestWhoFounds(t *testing.T) {
	// Each case is what the first server knows. want is the founder with the voters, or the start of the reason to wait.
	for _, tc := range []struct{ name, known, want string }{
		{"only one has a number", "s2 3, s1, s3", "id-s2: s2, s1, s3."},
		{"two have it", "s3 3, s2 3, s1", "id-s2: s3, s2, s1."},
		{"enough have it", "s2 3, s3 3, s4 3, s1", "id-s2: s2, s3, s4."},
		{"the number one takes no others", "s2 1, s1, s3", "id-s2: s2."},
		{"too few", "s1 3, s2", "too few"},
		{"absent servers do not count", "s1 3, s2, s3 failed, s4 remembered", "too few"},
		{"nor do other numbers", "s1 3, s2, s3 5", "too few"},
		{"nor -dev servers", "s1 3, s2, s3 dev", "too few"},
		{"the lowest number that is reached wins", "s1 3, s2 3, s3 3, s4 2, s5 2", "id-s4: s4, s5."},
		{"a cluster runs", "s1 3, s2, s3, s4 data", "a cluster exists at s4"},
		{"a server with data has failed", "s1 3, s2, s3, s4 data failed", "the data of a cluster may still be at s4"},
		{"or has left", "s1 3, s2, s3, s4 data left", "the data of a cluster may still be at s4"},
		{"or is known from the last run", "s1 3, s2, s3, s4 data remembered", "the data of a cluster may still be at s4"},
		{"a number on all overrules a failed server", "s1 3, s2 3, s3 3, s4 data failed", "id-s1: s1, s2, s3."},

		{"-dev joins only itself", "s1 dev", "id-s1: s1."},
		{"-dev servers join each other", "s2 dev, s1 dev", "id-s1: s2, s1."},
		{"one of them waits for a third", "s1 dev, s2 joining", "not all join addresses of s2"},
		{"a -dev cluster runs", "s1 dev, s2 dev data", "a cluster exists at s2"},
		{"it may only be cut off", "s1 dev, s2 dev data failed", "the data of a cluster may still be at s2"},
		{"it has ended", "s1 dev, s2 dev data left", "id-s1: s1."},
		{"-dev meets a data directory", "s1 dev, s2 3", "a -dev server cannot vote beside s2"},
	} {
		known := knownServers(t, tc.known)
		plan, err := (&Founder{Dev: IsDev(known[0])}).plan(known)

		got := plan.founder + ": " + names(plan.voters) + "."
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, tc.want) {
			t.Errorf("%s: got %q, want %q", tc.name, got, tc.want)
		}
	}
}

// s1 has a plan, but another server or later gossip knows more.
func TestFounderYields(t *testing.T) {
	const known = "s1 2, s2, s3 5"

	for _, tc := range []struct {
		name           string
		s2Knows, later string
		s3Promised     bool
		founds         bool
	}{
		{name: "nobody objects", founds: true},
		{name: "a server without a number knows of data", s2Knows: "s4 data failed"},
		{name: "a rival is founding", s3Promised: true},
		{name: "news of a cluster arrives meanwhile", later: known + ", s4 data"},
	} {
		s1 := &freshServer{}
		s2 := &Promises{HasState: s1.HasState, Known: func() []gossip.Member { return knownServers(t, cmp.Or(tc.s2Knows, known)) }}
		s3 := &Promises{HasState: s1.HasState}
		if tc.s3Promised {
			s3.Give("id-s3")
		}

		f := &Founder{
			ID: "id-s1", Replica: s1, Promises: &Promises{HasState: s1.HasState}, Logger: slog.New(slog.DiscardHandler),
			Servers: func() ([]gossip.Member, <-chan struct{}) { return knownServers(t, cmp.Or(tc.later, known)), nil },
			Ask: func(_ context.Context, address, founder string) (bool, error) {
				return map[string]*Promises{"10.0.0.2:8300": s2, "10.0.0.3:8300": s3}[address].Give(founder), nil
			},
		}

		plan, err := planFounding(knownServers(t, known))
		if err != nil {
			t.Fatal(err)
		}
		if err := f.bootstrap(t.Context(), plan); s1.HasState() != tc.founds {
			t.Errorf("%s: founded is %t, with the error %v", tc.name, s1.HasState(), err)
		}
	}
}

func TestSizeIfOnlySomeHaveANumber(t *testing.T) {
	for servers, want := range map[string]int{
		"s1, s2, s3, s4, s5 5":                   5,
		"s1, s2, s3, s4, s5 5 failed":            5,
		"s1 3, s2, s3, s4 5 failed, s5 5 failed": 3,
	} {
		known := knownServers(t, servers)

		var seats []consensus.Server
		for _, m := range known {
			seats = append(seats, consensus.Server{ID: m.ID, Voter: true})
		}

		if got := sizeOf(catalog.Autopilot{}, 0, seats, Holders(known)); got != want {
			t.Errorf("%s: the size is %d, want %d", servers, got, want)
		}
	}
}

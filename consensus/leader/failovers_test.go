package leader

import (
	"cmp"
	"flag"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"

	"muster/contrib/testkit/testsize"
)

var failoverStories = flag.Int("stories", 0, "how many stories TestGeneratedFailovers plays for each kind of service")

// ending is the worst that has happened in a story.
type ending string

const (
	allRight    ending = ""
	neededForce ending = "empty until force-primary"
	emptyName   ending = "empty although the right database runs"
	wrongName   ending = "at a wrong database"
)

func (e ending) isFault() bool { return e == emptyName || e == wrongName }

// dbService is a kind of service, and what happens to it.
type dbService struct {
	name             string
	episodes         []episode
	equals           bool
	singlePrimary    bool
	leaveOnTerminate bool
	goesWrong        bool // the manual says that a wrong database can get the name
}

var dbServices = []dbService{
	{name: "one primary", episodes: episodesOfAPrimary, singlePrimary: true},
	{name: "with leave_on_terminate", episodes: episodesOfAPrimary, singlePrimary: true, leaveOnTerminate: true},
	{name: "equals", episodes: episodesOfEquals, equals: true},

	// These show that the stories can find a wrong database in the name.
	{name: "without single_primary", episodes: episodesOfAPrimary, goesWrong: true},
	{name: "with mistaken promotions", episodes: slices.Concat(episodesOfAPrimary, mistakes), singlePrimary: true, goesWrong: true},
}

// playStory plays twelve episodes, or fewer if one ends with a fault.
func playStory(t *testing.T, service dbService, seed int) (s *story) {
	var choices []episode
	for _, e := range service.episodes {
		choices = append(choices, slices.Repeat([]episode{e}, e.weight)...)
	}

	synctest.Test(t, func(t *testing.T) {
		s = &story{
			dbCluster: newDBCluster(t, service.singlePrimary, service.leaveOnTerminate),
			random:    rand.New(rand.NewPCG(uint64(seed), 1)),
		}
		if !service.equals {
			s.newest = s.hosts[0]
		}
		for _, h := range s.hosts {
			h.db.primary.Store(service.equals || h == s.newest)
			s.boot(h)
		}
		s.settle()

		for played := 0; played < 12 && !s.ending.isFault(); {
			e := choices[s.random.IntN(len(choices))]
			s.tell("\n" + e.name)
			if !e.play(s) {
				s.told = s.told[:len(s.told)-1]
				continue
			}

			played++
			s.settle()
		}
	})
	return s
}

// With -v, the test prints the counts that a change of the rules needs; see contrib/development/README.md.
func TestGeneratedFailovers(t *testing.T) {
	stories := cmp.Or(*failoverStories, testsize.Pick(1, 4, 12))

	for _, service := range dbServices {
		if service.goesWrong && *failoverStories == 0 {
			requireWrongName(t, service)
			continue
		}

		counts := map[ending]int{}
		for seed := range stories {
			s := playStory(t, service, seed)
			counts[s.ending]++
			if s.ending.isFault() && !service.goesWrong {
				t.Errorf("%s, seed %d: the name is %s after:%v", service.name, seed, s.ending, s)
			}
		}
		t.Logf("%-25s wrong %3d   empty %3d   needed force-primary %3d",
			service.name, counts[wrongName], counts[emptyName], counts[neededForce])
	}
}

func requireWrongName(t *testing.T, service dbService) {
	for seed := range 20 {
		if playStory(t, service, seed).ending == wrongName {
			return
		}
	}
	t.Errorf("%s: no story gives the name to a wrong database", service.name)
}

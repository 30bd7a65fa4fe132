package overlay

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
)

// plant writes an instance to the agent's node through the catalog, as a token for its service may.
func (a *agent) plant(i *catalog.Instance) {
	a.apply(&command.Register{Node: *a.copy.Snapshot().Node(a.name), SkipNodeUpdate: true, Instance: i})
}

func TestForeignInstancesOnlyFillTheRoomThatIsLeft(t *testing.T) {
	p := newPool(t)
	a, b := p.agents["a"], p.agents["b"]
	p.wait(time.Second)
	for n := range 2 * maxFacts {
		a.plant(&catalog.Instance{ID: fmt.Sprint("ad-", n), Name: "ads"})
	}

	p.wait(time.Second)
	b.do("answers", "ABCDE")
	if n, _ := decodeNotice(a.payload); len(n.facts) != maxFacts {
		t.Errorf("%d foreign instances are announced, want %d", len(n.facts), maxFacts)
	}

	a.do("deregisters", "")
	p.wait(time.Second)
	b.do("answers", "BCDE")
}

func TestForeignRolesDoNotFailTheNode(t *testing.T) {
	p := newPool(t)
	a, b := p.agents["a"], p.agents["b"]
	a.apply(&command.SetLevel{Level: catalog.Level})
	for n := range maxFacts + 1 {
		a.instances = append(a.instances, &catalog.Instance{ID: fmt.Sprint(n), Name: "web"})
	}
	a.commit()
	p.wait(time.Second)

	for _, i := range a.instances[1:] {
		a.plant(&catalog.Instance{ID: i.ID, Name: "web", Tags: []string{"x"}, TagRules: []catalog.TagRule{{Tag: "x"}}})
	}
	p.wait(time.Second)
	b.do("answers", "ABCDE")
}

func TestRealRemovalsSpreadWhileTheServersAreDown(t *testing.T) {
	for _, removed := range []int{1, maxFacts, maxFacts + 1, 5 * maxFacts} {
		p := newPool(t)
		a, b := p.agents["a"], p.agents["b"]
		a.instances, a.checks = nil, nil
		for n := range removed {
			a.instances = append(a.instances, &catalog.Instance{ID: fmt.Sprint("db", n), Name: "db"})
		}
		a.commit()
		for n := range maxFacts {
			a.plant(&catalog.Instance{ID: fmt.Sprint("ad-", n), Name: "ads"})
		}
		p.wait(time.Second)

		a.stale, b.stale = true, true
		a.do("deregisters", "")
		for restarts := range 3 {
			p.wait(time.Second)
			if left := strings.Count(b.answers(), "a"); left > 0 {
				t.Errorf("after %d restarts, %d of %d removed instances are answered", restarts, left, removed)
			}
			a.do("restarts", "")
		}
	}
}

func TestALookalikeIsNotAnnounced(t *testing.T) {
	for _, tt := range []struct {
		name   string
		id     string // of a foreign instance, whose deregistration has the hash of untrue
		untrue fact
	}{
		{"failure of the node", "ad-0ckb4eu", fact{kind: failed}},
		{"maintenance of the node", "ad-0ckb4et", fact{kind: inMaintenance}},
		{"failure", "ad-39kh3xd", fact{kind: failed, id: "db"}},
		{"maintenance", "ad-bahcmdt", fact{kind: inMaintenance, id: "db"}},
		{"deregistration", "ad-qe2cjbw", fact{kind: deregistered, id: "db"}},
		{"another endpoint", "ad-siseccf", fact{replaced, "db", "db 10.0.0.1 0"}},
		{"lost tag", "ad-likcb3s", fact{untagged, "db", "primary"}},
		{"lost tag that only the catalog has", "ad-y2njwjp", fact{untagged, "cache", "warm"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if (fact{kind: deregistered, id: tt.id}).hash() != tt.untrue.hash() {
				t.Fatal("the hashes do not collide")
			}

			p := newPool(t)
			a := p.agents["a"]
			a.instances = append(a.instances, &catalog.Instance{ID: "cache", Name: "cache", EnableTagOverride: true})
			a.plant(&catalog.Instance{ID: "cache", Name: "cache", EnableTagOverride: true, Tags: []string{"warm"}})
			a.plant(&catalog.Instance{ID: tt.id, Name: "ads"})
			a.plant(&catalog.Instance{ID: "harmless", Name: "ads"})
			p.wait(time.Second)

			want := []uint32{fact{kind: deregistered, id: "harmless"}.hash()}
			if n, _ := decodeNotice(a.payload); !slices.Equal(n.facts, want) {
				t.Errorf("%x is announced, want %x", n.facts, want)
			}
		})
	}
}

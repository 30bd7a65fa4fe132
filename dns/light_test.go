package dns_test

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	mdns "github.com/miekg/dns"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/dns"
	"muster/dns/dnstest"
	"muster/dns/resolve"
)

// weighted returns a catalog with an instance of web for each "WEIGHT OPTIONS" of a list. The nth is at 10.1.0.n.
func weighted(t *testing.T, list string) *state.State {
	var text strings.Builder
	text.WriteString("node n1 10.0.0.1\n")
	for n, instance := range strings.Split(list, ", ") {
		weight, options, _ := strings.Cut(instance, " ")
		fmt.Fprintf(&text, "service n1 web id=w%d addr=10.1.0.%d port=80 weights=%s/1 %s\n", n+1, n+1, weight, options)
	}
	return dnstest.Catalog(t, text.String())
}

// draws is the number of answers from which a test estimates how often an address appears.
const draws = 2000

// requirePercentages checks in how many of the replies 10.1.0.1, 10.1.0.2 and so on appear. 0 and 100 are exact. The
// others may be off by seven standard deviations.
func requirePercentages(t *testing.T, path string, ask func() []byte, want []int) {
	t.Helper()

	counts := map[string]int{}
	for range draws {
		for address := range strings.FieldsSeq(dnstest.AnswerIPs(unpack(t, ask()))) {
			counts[address]++
		}
	}

	for n, percent := range want {
		address := fmt.Sprint("10.1.0.", n+1)
		chance := float64(percent) / 100
		if math.Abs(float64(counts[address])-chance*draws) > 7*math.Sqrt(draws*chance*(1-chance)) {
			t.Errorf("%s: %s is in %d of %d answers, want %d %%", path, address, counts[address], draws, percent)
		}
	}
}

func TestLightAddresses(t *testing.T) {
	for _, tc := range []struct {
		name, instances string
		change          func(*resolve.Config)
		want            []int // the percentage of the answers with each address
	}{
		{name: "a canary", instances: "10, 10, 1", want: []int{100, 100, 10}},
		{name: "a fifth is light, and so may half of the addresses be", instances: "5, 1", want: []int{100, 20}},
		{name: "more than a fifth is not", instances: "9, 2", want: []int{100, 100}},
		{name: "an instance in warning", instances: "10, 10, 10 status=warning", want: []int{100, 100, 10}},
		{name: "no weight", instances: "1, 1, 0", want: []int{100, 100, 0}},
		{name: "none has a weight", instances: "0, 0", want: []int{100, 100}},
		{name: "more than half are light", instances: "10, 1, 1", want: []int{100, 100, 100}},
		{name: "a failing instance is not the heaviest", instances: "10 status=critical, 1, 2", want: []int{0, 100, 100}},
		{name: "nor is a stand-by", instances: "10 priority=5, 1, 2", want: []int{0, 100, 100}},
		{
			name: "the light ones together outweigh the heaviest", instances: "10, 10, 10, 10, 10, 10, 10, 2, 2, 2, 1, 2, 2, 2",
			want: []int{100, 100, 100, 100, 100, 100, 100, 20, 20, 20, 10, 20, 20, 20},
		},
		{name: "the weights at one address add up", instances: "10, 1, 1 addr=10.1.0.2", want: []int{100, 20}},
		{
			name:      "many instances at one address make no other light",
			instances: "1, 1, 1 addr=10.1.0.2, 1 addr=10.1.0.2, 1 addr=10.1.0.2, 1 addr=10.1.0.2", want: []int{100, 100},
		},
		{
			name: "sorted by distance", instances: "10, 10, 1", want: []int{100, 100, 10},
			change: func(c *resolve.Config) { c.SortByRTT = true },
		},
		{
			name: "a_record_limit is set", instances: "10, 10, 1", want: []int{100, 100, 100},
			change: func(c *resolve.Config) { c.ARecordLimit = 8 },
		},
		{
			name: "udp_answer_limit applies", instances: "10, 10, 1", want: []int{100, 100, 100},
			change: func(c *resolve.Config) { c.UDPAnswerLimit = 8 },
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			h := dnstest.NewHandler(t, dnstest.SourceOf(weighted(t, tc.instances)), tc.change)
			query := dnstest.PackQuery(t, "web.service.consul.", mdns.TypeA, 0)
			requirePercentages(t, "slow path", func() []byte { return dnstest.Exchange(h, query, true) }, tc.want)

			cache, out := h.NewCacheDriver(true, 1), make([]byte, 1232)
			requirePercentages(t, "cache", func() []byte {
				n, _ := cache.Answer(out, query, dnstest.Localhost)
				return out[:n]
			}, tc.want)
		})
	}
}

// setInstance changes the nth instance of a catalog from weighted.
func setInstance(t *testing.T, rows *state.State, n int, edit func(*catalog.Instance)) {
	i := *rows.Snapshot().Instance("n1", fmt.Sprint("w", n))
	edit(&i)
	dnstest.Apply(t, rows, &command.Register{Node: *rows.Snapshot().Node("n1"), Instance: &i})
}

func TestAnswersThatKeepLightAddresses(t *testing.T) {
	rows := weighted(t, "10, 10, 0")
	h := dnstest.NewHandler(t, dnstest.LiveSource{State: rows}, nil)
	count := func(qtype uint16) int {
		return len(unpack(t, dnstest.Exchange(h, dnstest.PackQuery(t, "web.service.consul.", qtype, 1232), true)).Answer)
	}

	if got := count(mdns.TypeSRV); got != 3 {
		t.Errorf("%d SRV records, want all three", got)
	}

	exporter, err := resolve.NewZoneExporter(resolve.DefaultConfig())
	if err != nil {
		t.Fatal(err)
	}
	if zoneOf(t, exporter.Zone("consul."), rows.Snapshot())["web.service.consul.\t0\tin\ta\t10.1.0.3"] == nil {
		t.Error("a transfer lacks the light address")
	}

	dnstest.Apply(t, rows, &command.SetLevel{Level: catalog.Level})
	setInstance(t, rows, 1, func(i *catalog.Instance) { i.DNS = &catalog.InstanceDNS{Priority: 1, AddressLimit: 3} })
	if got := count(mdns.TypeA); got != 3 {
		t.Errorf("%d addresses with an address_limit of 3", got)
	}
}

// TC says whether the addresses that were drawn fit, and not whether all would.
func TestLightAddressesAndTruncation(t *testing.T) {
	const fit = 29 // in 512 bytes

	for heavy, wantTC := range map[int]bool{fit: false, fit + 1: true} {
		a := newAgent(t, newAgentSource(weighted(t, strings.Repeat("10, ", heavy)+"0")), nil)
		reply, fast := a.serve(dnstest.PackQuery(t, "web.service.consul.", mdns.TypeA, 0), dnstest.Localhost)

		if m := unpack(t, reply); !fast || len(m.Answer) != fit || m.Truncated != wantTC {
			t.Errorf("%d heavy addresses: fast path: %t, %d records, TC: %t", heavy, fast, len(m.Answer), m.Truncated)
		}
	}
}

func TestLargeServiceWithALightAddressIsCached(t *testing.T) {
	a := newAgent(t, newAgentSource(weighted(t, strings.Repeat("10, ", largeInTests)+"1")), nil)
	dns.LargeFrom(a.Handler, largeInTests)

	query := dnstest.PackQuery(t, "web.service.consul.", mdns.TypeA, 1232)
	a.serve(query, dnstest.Localhost)
	if built, allocations := a.costOfRepeating(query); built+allocations > 0 {
		t.Errorf("%v of 11 queries were resolved anew, with %v allocations each", built, allocations)
	}
}

// A patch sees only the changed instance and one other, and so misses the instance that the change makes light.
func TestPatchesStopAtLightAddresses(t *testing.T) {
	rows := weighted(t, strings.Repeat("3, ", 30)+"3")
	setInstance(t, rows, 2, func(i *catalog.Instance) { i.Weights.Passing = 1 })

	a := newAgent(t, newAgentSource(rows), nil)
	patches := dns.CheckPatches(a.Handler, func(what string) { t.Error(what) })
	ask := func() []byte {
		reply, _ := a.serve(dnstest.PackQuery(t, "web.service.consul.", mdns.TypeA, 1232), dnstest.Localhost)
		return reply
	}

	ask()
	for _, weight := range []int{2, 4, 5} { // the catalog lists changed rows only after the first change
		setInstance(t, rows, 3, func(i *catalog.Instance) { i.Weights.Passing = weight })
		ask()
	}

	if *patches != 1 {
		t.Errorf("%d patches, want only that for the weight 4", *patches)
	}
	requirePercentages(t, "after the change", ask, []int{100, 20, 100})
}

func TestSignedAnswersWithALightAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rows := weighted(t, "10, 10, 1")
		server := newSigningServer(t, rows, nil)
		src := newAgentSource(rows)
		src.signing = server.keys
		a := newAgent(t, src, server)

		query := signedQuery(t, "web.service.consul.", mdns.TypeA)
		checked := map[int]bool{}
		requirePercentages(t, "signed", func() []byte {
			reply, _ := a.serve(query, dnstest.Localhost)
			if !checked[len(reply)] {
				checked[len(reply)] = true
				signedAddresses(t, server.keys, reply)
			}
			return reply
		}, []int{100, 100, 10})
	})
}

// A name that is seldom asked for has no signature yet for its rarer answers when the servers are lost.
func TestLightAddressesValidateWithoutAServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rows := weighted(t, "5, 5, 1, 1")
		server := newSigningServer(t, rows, nil)
		src := newAgentSource(rows)
		src.signing = server.keys
		a := newAgent(t, src, server)
		go a.KeepSignatures(t.Context())

		query := signedQuery(t, "web.service.consul.", mdns.TypeA)
		a.serve(query, dnstest.Localhost)
		time.Sleep(time.Second)

		server.gone.Store(true)
		for range 100 {
			reply, _ := a.serve(query, dnstest.Localhost)
			signedAddresses(t, server.keys, reply)
		}
	})
}

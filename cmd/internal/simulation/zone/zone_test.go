package zone

import (
	"fmt"
	"strings"
	"testing"

	"github.com/miekg/dns"
)

// records parses records that commas separate. A single digit is an SOA with that serial.
func records(t *testing.T, text string) (all []dns.RR) {
	for line := range strings.SplitSeq(text, ", ") {
		if len(line) == 1 {
			line = "z. SOA ns.z. mail.z. " + line + " 1 1 1 1"
		}
		rr, err := dns.NewRR(line)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, rr)
	}
	return all
}

func TestTransfers(t *testing.T) {
	first, err := Copy{Origin: "z."}.After(records(t, "1, z. NS ns.z., ns.z. A 10.0.0.1, 1"))
	if err != nil {
		t.Fatal(err)
	}
	for transfer, want := range map[string]string{
		"1":                           "serial 1, 0 gone, 0 new",
		"2, z. NS elsewhere., 2":      "serial 2, 2 gone, 1 new",
		"2, 1, 2, a.z. A 10.0.0.2, 2": "serial 2, 0 gone, 1 new",
		"2, 1, ns.z. A 10.0.0.1, 2, ns.z. AAAA ::1, 2": "serial 2, 1 gone, 1 new",

		"2":                               "is empty",
		"2, z. NS elsewhere., 3":          "the same SOA",
		"3, 2, 3, 3":                      "begin at the serial 2",
		"2, 1, a.z. A 10.0.0.2, 2, 2":     "unknown record",
		"2, 1, 2, z. NS ns.z., 2":         "repeats",
		"2, 1, z. NS ns.z., 2, 2":         "no NS record",
		"2, 1, ns.z. A 10.0.0.1, 2, 2":    "has no address",
		"2, 1, 2, a.z. SRV 1 1 1 b.z., 2": "has no address",
		"2, 1, 2, a.y. A 10.0.0.2, 2":     "outside the zone",
		"2, 1, 2, ns.z. 5 A 10.0.0.2, 2":  "several TTLs",
		"2, 1, 2, ns.z. CNAME a.y., 2":    "beside a CNAME",
	} {
		next, err := first.After(records(t, transfer))
		if err == nil {
			err = next.Validate()
		}
		got := fmt.Sprintf("serial %d, %d gone, %d new", next.Serial, len(first.Without(next)), len(next.Without(first)))
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %q", transfer, got, want)
		}
	}
}

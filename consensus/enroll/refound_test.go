package enroll

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/archive"
	"muster/catalog/command"
)

func TestRecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		web1, web2 := must(c.enroll("web1", c.founding.Clients)), must(c.enroll("web2", c.founding.Clients))
		c.apply(&command.Register{Node: catalog.Node{Name: "s1", Address: "10.0.0.1"}, Instance: &catalog.Instance{ID: catalog.ServersService, Name: catalog.ServersService}})
		var file bytes.Buffer
		must(archive.Write(&file, c.state.Snapshot(), archive.About{Datacenter: "dc1", Created: time.Now()}))
		key, _ := newKey()
		open := func() *Recovery { return must(OpenRecovery(bytes.NewReader(file.Bytes()))) }

		_, err := OpenRecovery(bytes.NewReader(file.Bytes()[:file.Len()-1]))
		c.refused(err, "")
		c.refused(open().Revoke("web3"), `no host called "web3"`)
		_, err = open().Found(c.issuer, "web1", key, serverAddr, "")
		c.refused(err, "has a client or node called web1")
		if f := must(open().Found(c.issuer, "s1", key, serverAddr, web1.token)); f.ManagementToken == web1.token {
			t.Error("a host's token counts as the management token")
		}

		r := open()
		c.check(r.Revoke("web2"))
		f, lost := must(r.Found(c.issuer, "s1", key, serverAddr, c.founding.ManagementToken)), c.state.Snapshot()
		c.check(c.state.Restore(bytes.NewReader(f.File)))
		now := c.state.Snapshot()
		if _, branches := now.Ancestry().From(lost.Lineage()); !branches || f.ManagementToken != c.founding.ManagementToken || now.Node("s1") != nil {
			t.Errorf("history %+v, the node of the lost server %v", now.Ancestry(), now.Node("s1"))
		}
		if got := [3]bool{c.admits(web1), c.admits(web2), c.admits(c.first)}; got != [3]bool{true, false, false} {
			t.Errorf("web1, web2 and the lost server are admitted: %v", got)
		}
		_, err = c.enroll("web3", c.founding.Clients)
		c.refused(err, "is revoked")
		must(c.enroll("web3", f.Clients))
	})
}

func TestIndexAndSerialGrowWithEachRecovery(t *testing.T) {
	saved := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, index := range []uint64{1, 1<<32 - 1, 1_000_001_000_047, 1 << 52} {
		reached := index + 100_000_000 // by the lost servers
		for _, age := range []time.Duration{-day, time.Hour, day, 60 * day} {
			next := refoundedIndex(index, saved, saved.Add(age))
			if next <= reached || !catalog.SerialBefore(uint32(reached), uint32(next)) || next >= 1<<53 {
				t.Errorf("a snapshot at %d, %v later: %d, after %d", index, age, next, reached)
			}
			reached = next + 100_000
		}
	}
}

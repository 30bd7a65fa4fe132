//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"muster/catalog/pkg/wait"
	"muster/contrib/bench/names"
	"muster/contrib/cluster/fleet"
)

// changingSet is the large catalog of the table of hosts.
var changingSet = names.Set{Services: 1000, Each: 10, Nodes: 500}

const changesPerSecond = 3

// measureChangingCatalog measures clients without checks, in a large cluster in which something always changes.
func (b *hostBench) measureChangingCatalog(ctx context.Context) error {
	if err := b.replaceClusters("changing", clientsOfAKind); err != nil {
		return err
	}
	if err := b.start(ctx); err != nil {
		return err
	}

	var groups []*clientGroup
	for _, s := range b.subjects {
		groups = append(groups, &clientGroup{agents: s.cluster.Clients()})
		if err := s.fillCatalog(ctx); err != nil {
			return fmt.Errorf("%s: %w", s.label, err)
		}
	}

	changes := 0
	if _, err := b.changeFor(ctx, b.settle, &changes); err != nil {
		return err
	}
	for _, s := range b.subjects {
		if err := forgetPeak(s.cluster.Servers()[0].PID()); err != nil {
			return err
		}
	}

	var written map[*fleet.Agent]writeLog
	err := watchGroups(groups, func() (err error) {
		written, err = b.changeFor(ctx, b.changing, &changes)
		return err
	})
	if err != nil {
		return err
	}

	b.recordCPU(fmt.Sprintf("%d instances, %d changes a second", changingSet.Len(), changesPerSecond), "<= 1.8", groups)
	for column, s := range b.subjects {
		client, server := s.cluster.Last(), s.cluster.Servers()[0]
		serverUsage, errUsage := readUsage(server.PID())
		clientData, errClient := client.DataBytes()
		serverData, errServer := server.DataBytes()
		if err := errors.Join(errUsage, errClient, errServer); err != nil {
			return err
		}

		const daily = 24 * 60 * 60 / 1e9 // from bytes a second to GB a day
		b.table.set("  that client's writes, in GB a day", "<= 0.1", column, fmt.Sprintf("%.2f", written[client].rate()*daily))
		b.table.set("  that client's memory", "", column, fmt.Sprintf("%.0f MiB", groups[column].used.Anon))
		b.table.set("  the server's writes, in GB a day", "", column, fmt.Sprintf("%.2f", written[server].rate()*daily))
		b.table.set("  the server's peak memory", "", column, fmt.Sprintf("%d MiB", serverUsage.peak>>10))

		sizes := fmt.Sprintf("%.1f; %.0f MB", float64(clientData)/1e6, float64(serverData)/1e6)
		b.table.set("  data directory: client; server", "", column, sizes)
	}
	return nil
}

// object is a part of a request in JSON.
type object = map[string]any

// fillCatalog registers changingSet.
func (s *subject) fillCatalog(ctx context.Context) error {
	var operations []object
	for n := range changingSet.Len() {
		i := changingSet.Instance(n)
		if n < changingSet.Nodes {
			operations = append(operations, object{"Node": object{"Verb": "set", "Node": object{"Node": i.Node, "Address": i.NodeAddress}}})
		}

		service := object{"ID": i.ID, "Service": i.Service, "Address": i.Address, "Port": names.Port, "Tags": []string{"v1"}}
		operations = append(operations, object{"Service": object{"Verb": "set", "Node": i.Node, "Service": service}}, setCheck(i, "passing"))
	}

	const maxOperations = 128 // of one transaction
	for some := range slices.Chunk(operations, maxOperations) {
		if err := s.commit(ctx, some...); err != nil {
			return err
		}
	}
	return nil
}

func setCheck(i names.Instance, status string) object {
	check := object{"Node": i.Node, "CheckID": "service:" + i.ID, "Name": "http", "ServiceID": i.ID, "Status": status}
	return object{"Check": object{"Verb": "set", "Check": check}}
}

func (s *subject) commit(ctx context.Context, operations ...object) error {
	return s.cluster.Call(ctx, s.cluster.Servers()[0], "PUT", "/v1/txn", operations, nil)
}

// changeFor lets one instance after the other fail and recover, in all clusters. changes counts on from call to call.
// It returns what the server and one client of each program have written meanwhile.
func (b *hostBench) changeFor(ctx context.Context, d time.Duration, changes *int) (map[*fleet.Agent]writeLog, error) {
	written := map[*fleet.Agent]writeLog{}

	for began, step := time.Now(), 1; time.Since(began) < d; step++ {
		instance := changingSet.Instance(*changes / 2 % changingSet.Len())
		change := setCheck(instance, []string{"critical", "passing"}[*changes%2])
		*changes++

		for _, s := range b.subjects {
			if err := s.commit(ctx, change); err != nil {
				return nil, fmt.Errorf("%s: %w", s.label, err)
			}

			for _, a := range []*fleet.Agent{s.cluster.Servers()[0], s.cluster.Last()} {
				bytes, err := writtenBytes(a.PID())
				if err != nil {
					return nil, err
				}
				written[a] = append(written[a], writeSample{time.Since(began), bytes})
			}
		}

		due := began.Add(time.Duration(step) * time.Second / changesPerSecond)
		if err := wait.Sleep(ctx, time.Until(due)); err != nil {
			return nil, err
		}
	}
	return written, nil
}

// writtenBytes returns how much a process has sent to the disks. Files in memory do not count.
func writtenBytes(pid int) (int, error) {
	counters, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	if err != nil {
		return 0, err
	}
	return field(string(counters), "write_bytes")
}

// writeLog is how much a process had written, at some moments.
type writeLog []writeSample

type writeSample struct {
	at    time.Duration
	bytes int
}

// rate returns the bytes per second. Saves are minutes apart, so one more or less within the run would change it by
// half. It therefore counts from the end of the first save to the end of the last, if there are two.
func (l writeLog) rate() float64 {
	const saveBytes = 100_000 // only a save writes so much between two samples

	var ends writeLog
	for i := 1; i+1 < len(l); i++ {
		saving := l[i].bytes-l[i-1].bytes >= saveBytes
		goesOn := l[i+1].bytes-l[i].bytes >= saveBytes
		if saving && !goesOn {
			ends = append(ends, l[i+1])
		}
	}
	if len(ends) >= 2 {
		l = ends
	}

	first, last := l[0], l[len(l)-1]
	return float64(last.bytes-first.bytes) / (last.at - first.at).Seconds()
}

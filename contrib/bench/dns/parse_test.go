//go:build linux

package main

import (
	"encoding/binary"
	"os"
	"reflect"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

const dnsperfOutput = `DNS Performance Testing Tool
Version 2.10.0

[Status] Testing complete (time limit)

Statistics:

  Queries sent:         983685
  Queries completed:    982941 (99.92%)
  Queries lost:         744 (0.08%)

  Response codes:       NOERROR 982000 (99.90%), NXDOMAIN 941 (0.10%)
  Average packet size:  request 53, response 101
  Run time (s):         3.000169
  Queries per second:   327628.543592

  Average Latency (s):  0.000222 (min 0.000019, max 0.004612)
`

func TestParseDnsperf(t *testing.T) {
	got, err := parseDnsperf(dnsperfOutput)
	if err != nil {
		t.Fatal(err)
	}
	if got.sent != 983685 || got.completed != 982941 || got.lost != 744 || got.bytes != 101 || got.qps != 327628.543592 {
		t.Errorf("got %+v", got)
	}
	if got.rcodes["NOERROR"] != 982000 || got.rcodes["NXDOMAIN"] != 941 {
		t.Errorf("response codes %v", got.rcodes)
	}
	for _, bad := range []string{"", "Queries completed: many", "Queries completed: 0 (0%)\nQueries per second: 0.0"} {
		if _, err := parseDnsperf(bad); err == nil {
			t.Errorf("%q is accepted as a result", bad)
		}
	}
}

func TestGroupCPU(t *testing.T) {
	own := syscall.Getpgrp()
	if _, err := groupCPU(own); err != nil {
		t.Errorf("own group %d: %v", own, err)
	}
	if _, err := groupCPU(os.Getpid() + 1<<24); err == nil {
		t.Error("a group that cannot exist has used CPU time")
	}
}

func TestReceiveTime(t *testing.T) {
	control := make([]byte, unix.CmsgSpace(16))
	binary.NativeEndian.PutUint64(control, uint64(unix.CmsgLen(16)))
	binary.NativeEndian.PutUint32(control[8:], unix.SOL_SOCKET)
	binary.NativeEndian.PutUint32(control[12:], unix.SCM_TIMESTAMPNS)
	binary.NativeEndian.PutUint64(control[16:], 1700000000)
	binary.NativeEndian.PutUint64(control[24:], 123456789)
	at, err := receiveTime(control)
	if err != nil || !at.Equal(time.Unix(1700000000, 123456789)) {
		t.Errorf("%s, %v", at, err)
	}
	if _, err := receiveTime(nil); err == nil {
		t.Error("a datagram without a stamp has one")
	}
}

func TestListening(t *testing.T) {
	log := "INF listening protocol=dns address=127.0.0.1:43175\nINF listening protocol=http address=127.0.0.1:396"
	if dns, http := listening(log, "dns"), listening(log, "http"); dns != 43175 || http != 0 {
		t.Errorf("dns %d, http %d of a log that is half written", dns, http)
	}
	if http := listening(log+"09\n", "http"); http != 39609 {
		t.Errorf("http %d", http)
	}
}

func TestParseH2load(t *testing.T) {
	const out = `finished in 2.01s, 4796.50 req/s, 351.38KB/s
requests: 9593 total, 9623 started, 9593 done, 9590 succeeded, 3 failed, 3 errored, 0 timeout
status codes: 9590 2xx, 0 3xx, 3 4xx, 0 5xx
traffic: 1.36MB (1431542) total, 9.30KB (9520) headers (space savings 99.00%), 497.03KB (508270) data
`
	got, err := parseH2load(out, 2*time.Second)
	if want := (load{sent: 9623, completed: 9590, lost: 3, qps: 4795, bytes: 53, rcodes: map[string]int{"NOERROR": 9590}}); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, %v; want %+v", got, err, want)
	}
	if _, err := parseH2load("requests: 0 total, 0 started, 0 done, 0 succeeded\ntraffic: 0B (0) total, 0B (0) data", time.Second); err == nil {
		t.Error("no answer is a figure")
	}
}

package logstore

import (
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"muster/consensus/disk"
)

// damagedLog cannot read its entries.
type damagedLog struct{ raft.LogStore }

func (damagedLog) GetLog(uint64, *raft.Log) error { return &disk.Damage{File: "f", Index: 7} }

// TestDamagedEntryEndsRaft reads a damaged entry as raft's goroutines do. They would panic.
func TestDamagedEntryEndsRaft(t *testing.T) {
	told := make(chan error, 1)
	s := &Store{cfg: Config{OnError: func(err error) { told <- err }}, writer: newAsyncWriter(nil, nil)}
	s.backend.Store(&Backend{Log: damagedLog{}})
	var l raft.Log
	if err := s.GetLog(7, &l); err == nil {
		t.Error("a damaged entry is read") // before raft runs this is an error like any other
	}
	s.MarkRaftRunning()
	ended := make(chan bool, 1)
	go func() {
		defer close(ended)
		s.GetLog(7, &l)
		ended <- true
	}()
	if <-ended {
		t.Error("raft goes on")
	}
	if err := <-told; !strings.Contains(err.Error(), "f is damaged, log entry 7") {
		t.Errorf("told of %v", err)
	}
}

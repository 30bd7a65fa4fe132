package logstore

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/goleak"

	"muster/consensus/disk"
)

// damagedLog cannot read its entries.
type damagedLog struct{ raft.LogStore }

func (damagedLog) GetLog(uint64, *raft.Log) error { return &disk.Damage{File: "f", Index: 7} }

// Reading a damaged entry ends the goroutine of a running raft, which would otherwise panic.
func TestDamagedEntryEndsRaft(t *testing.T) {
	notified := make(chan error, 1)
	s := &Store{cfg: Config{OnError: func(err error) { notified <- err }}, writer: newAsyncWriter(nil, nil)}
	s.backend.Store(&Backend{Log: damagedLog{}})
	var l raft.Log
	if err := s.GetLog(7, &l); err == nil {
		t.Error("a damaged entry is read") // before raft runs, it is an ordinary error
	}
	s.MarkRaftRunning()
	ended := make(chan bool, 1)
	go func() {
		defer close(ended)
		s.GetLog(7, &l)
		ended <- true
	}()
	if <-ended {
		t.Error("the goroutine was not ended")
	}
	if err := <-notified; !strings.Contains(err.Error(), "f is damaged, log entry 7") {
		t.Errorf("OnError got %v", err)
	}
}

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestCommitRecordFormat(t *testing.T) {
	record := CommitRecord{Position{Index: 7, Term: 2}, time.Unix(0, 9)}
	want := []byte("muster-c\x00\x00\x00\x01")
	for _, n := range []uint64{7, 2, 9} {
		want = binary.BigEndian.AppendUint64(want, n)
	}
	want = binary.BigEndian.AppendUint32(want, crc32.Checksum(want, crc32.MakeTable(crc32.Castagnoli)))
	if got := record.encode(); !bytes.Equal(got, want) {
		t.Errorf("encoded as %q, want %q", got, want)
	}
	if got, err := decodeCommitRecord(want); err != nil || got.Position != record.Position || !got.CurrentAt.Equal(record.CurrentAt) {
		t.Errorf("decoded as %+v, %v", got, err)
	}
}

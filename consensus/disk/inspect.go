package disk

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"muster/catalog/pkg/checksum"
)

// piece is a readable run of consecutive entries in one segment.
type piece struct {
	info types.SegmentInfo
	run
}

// scanReport is the result of verifying the log at startup.
type scanReport struct {
	pieces []piece
	runs   map[uint64]run // by segment ID, for undamaged segments
	last   uint64         // the last entry that the log is known to have held
	// endUnknown is set if the log held an unknown number of entries after last.
	endUnknown bool
	tail       mark    // the last entry, if the log is undamaged
	damage     *Damage // the first damage found, or nil
	// full is set if the last segment is full and the next one was not created yet.
	full *types.SegmentInfo
}

// inspector verifies the segments of a log.
type inspector struct {
	dir   string
	files types.VFS
	mark  mark // the saved high-water mark
	log   hclog.Logger
}

// inspect reads the whole log and verifies every checksum. It removes a torn last write, which was never acknowledged.
func (in *inspector) inspect(segments []types.SegmentInfo) (scanReport, error) {
	f := scanReport{runs: map[uint64]run{}}
	var buf []byte
	for _, info := range segments {
		var err error
		if buf, err = in.segment(&f, info, buf); err != nil {
			return f, fmt.Errorf("%s: %w", in.path(info), err)
		}
	}
	return f, nil
}

func (in *inspector) path(info types.SegmentInfo) string {
	return filepath.Join(in.dir, segment.FileName(info))
}

// segment verifies one segment and adds it to the report. It reads into buf and returns it for reuse.
func (in *inspector) segment(f *scanReport, info types.SegmentInfo, buf []byte) ([]byte, error) {
	data, missing := in.read(info, buf) // data before a read error is still used
	if missing != nil && !unreadable(missing) {
		return buf, missing
	}
	found, tail, last := scan(data, info.BaseIndex), info.SealTime.IsZero(), info.MaxIndex
	if tail {
		var cut bool
		last, cut = in.lastOfTail(info, found, len(data))
		f.endUnknown = f.endUnknown || cut
	}
	f.last = max(f.last, last)
	if last == 0 {
		last = info.MinIndex - 1 // the segment is empty
	}
	next := info.MinIndex // the first entry not found yet
	for _, r := range found.runs {
		from, to := max(r.first, info.MinIndex), min(r.next()-1, last)
		if from > to {
			continue
		}
		f.pieces = append(f.pieces, piece{info, run{first: from, entries: r.entries[from-r.first : to-r.first+1]}})
		if from == next {
			next = to + 1
		}
	}
	switch {
	case next <= last:
		f.addDamage(in.locate(info, found, next, missing))
	case tail && len(found.runs) > 1: // the damage is only in entries that are no longer needed
		f.addDamage(in.locate(info, found, 0, nil))
	default:
		f.runs[info.ID] = found.table(info.BaseIndex)
		if tail {
			return data, in.finishTail(f, info, found, last)
		}
	}
	return data, nil
}

// addDamage keeps the first damage.
func (f *scanReport) addDamage(d *Damage) {
	if f.damage == nil {
		f.damage = d
	}
}

// finishTail records the end of the log and removes a torn write after it.
func (in *inspector) finishTail(f *scanReport, info types.SegmentInfo, found segmentScan, last uint64) error {
	if len(found.runs) > 0 {
		f.tail = mark{info.ID, last}
	}
	if found.indexStart > 0 {
		info.IndexStart, info.MaxIndex = uint64(found.indexStart), last
		f.full = &info
	}
	if found.torn > 0 {
		return in.zeroTornWrite(info, found)
	}
	return nil
}

// lastOfTail returns the last entry that the final segment held, or 0. cut is set if it held an unknown number of later
// entries.
func (in *inspector) lastOfTail(info types.SegmentInfo, found segmentScan, size int) (last uint64, cut bool) {
	if n := len(found.runs); n > 0 {
		last = found.runs[n-1].next() - 1
	}
	if in.mark.index > 0 && in.mark.segment == info.ID {
		return max(last, in.mark.index), false
	}
	// Older releases wrote no high-water mark, so use two hints. Segments are preallocated, so a short file whose
	// content reaches its end was truncated. And removing entries from the start of the final segment always leaves at
	// least one.
	short := last > 0 && size < int(info.SizeLimit) && size-found.end()-found.torn < frameHeader
	if short || info.MinIndex > info.BaseIndex && last < info.MinIndex {
		return max(last+1, info.MinIndex), true
	}
	return last, false
}

func (in *inspector) read(info types.SegmentInfo, buf []byte) ([]byte, error) {
	file, err := in.files.OpenReader(in.dir, segment.FileName(info))
	if err != nil {
		return nil, err
	}
	data, err := readAll(file, buf)
	return data, errors.Join(err, file.Close())
}

// locate describes the first damage in a segment. lost is the first lost entry.
func (in *inspector) locate(info types.SegmentInfo, found segmentScan, lost uint64, err error) *Damage {
	d := &Damage{File: in.path(info), Index: lost, Cause: checksum.ErrMismatch}
	if err != nil {
		d.Cause = err
		return d
	}
	d.Offset = segmentHeader
	for _, r := range found.runs {
		if r.first == info.BaseIndex || r.next() <= lost {
			d.Offset = int64(r.end)
		}
	}
	return d
}

// zeroTornWrite overwrites a torn last write with zeros. Otherwise its remains could be mistaken for entries after a
// shorter append.
func (in *inspector) zeroTornWrite(info types.SegmentInfo, found segmentScan) error {
	in.log.Info("last write was torn by a crash and is removed: it was never confirmed",
		"file", in.path(info), "offset", found.end(), "bytes", found.torn)
	file, err := in.files.OpenWriter(in.dir, segment.FileName(info))
	if err != nil {
		return err
	}
	_, err = file.WriteAt(make([]byte, found.torn), int64(found.end()))
	return errors.Join(err, file.Sync(), file.Close())
}

// each calls do for every entry of the pieces with an index in [from, to].
func (in *inspector) each(pieces []piece, from, to uint64, do func(*raft.Log) error) error {
	var codec wal.BinaryCodec
	for _, p := range pieces {
		if p.next() <= from || p.first > to {
			continue
		}
		file, err := in.files.OpenReader(in.dir, segment.FileName(p.info))
		if err != nil {
			return err
		}
		for i, e := range p.entries {
			if index := p.first + uint64(i); index < from || index > to {
				continue
			}
			raw := make([]byte, e.size)
			l := new(raft.Log)
			if n, err := file.ReadAt(raw, int64(e.offset)); n < len(raw) {
				return errors.Join(err, file.Close())
			}
			if err := errors.Join(codec.Decode(raw, l)); err != nil {
				return errors.Join(err, file.Close())
			}
			if err := do(l); err != nil {
				return errors.Join(err, file.Close())
			}
		}
		if err := file.Close(); err != nil {
			return err
		}
	}
	return nil
}

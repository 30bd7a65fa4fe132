package state

import (
	"encoding/json"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"muster/catalog"
	"muster/catalog/dynamic"
	"muster/catalog/enrolment"
	"muster/catalog/internal/packed"
	"muster/catalog/internal/rowjson"
	"muster/catalog/zonekeys"
)

// decodeChunkBytes is roughly how much of a persisted state one worker decodes at a time.
const decodeChunkBytes = 64 << 10

// decoder decodes records on all processors while the next ones are read. One goroutine adds records and calls end.
type decoder struct {
	work       chan *decodeChunk
	free       chan *recordBuffer // reusable buffers; they bound the undecoded input
	workers    sync.WaitGroup
	failed     atomic.Bool
	verifyOnly bool // decode rows but do not keep them

	chunks []*decodeChunk // in stream order
	open   *decodeChunk   // the chunk being filled, or nil
	count  uint64         // records added
}

// decodeChunk holds consecutive records, and after decoding their rows.
type decodeChunk struct {
	first   uint64        // number of the first record
	records *recordBuffer // nil once decoded
	rows    decodedRows
	err     error
}

// recordBuffer holds several records in one buffer.
type recordBuffer struct {
	data []byte
	list []record
}

// record is a record's kind and end offset. It starts where the previous one ends.
type record struct {
	kind recordKind
	end  int
}

// newDecoder returns a decoder. With verifyOnly it keeps no rows.
func newDecoder(verifyOnly bool) *decoder {
	n := runtime.GOMAXPROCS(0)
	d := &decoder{verifyOnly: verifyOnly, work: make(chan *decodeChunk, n), free: make(chan *recordBuffer, 2*n+1)}
	for range cap(d.free) {
		d.free <- &recordBuffer{}
	}
	for range n {
		d.workers.Go(d.run)
	}
	return d
}

func (d *decoder) run() {
	r := rowDecoder{json: rowjson.Reader{Borrow: true}, verifyOnly: d.verifyOnly}
	for p := range d.work {
		if p.err = p.decode(&r); p.err != nil {
			d.failed.Store(true)
		}
		if d.verifyOnly {
			p.rows = decodedRows{level: p.rows.level}
		}
		r := p.records
		p.records = nil
		if cap(r.data) > 4*decodeChunkBytes {
			r.data = nil
		}
		r.data, r.list = r.data[:0], r.list[:0]
		d.free <- r
		runtime.Gosched() // a running agent must keep answering queries
	}
}

// buffer returns the space for the next record's body.
func (d *decoder) buffer(size int) []byte {
	if d.open != nil && len(d.open.records.data)+size > decodeChunkBytes {
		d.flush()
	}
	if d.open == nil {
		d.open = &decodeChunk{first: d.count, records: <-d.free}
		d.chunks = append(d.chunks, d.open)
	}
	r := d.open.records
	if cap(r.data)-len(r.data) < size {
		r.data = slices.Grow(r.data, max(size, decodeChunkBytes-len(r.data)))
	}
	return r.data[len(r.data):][:size]
}

// add commits the record whose body was written to the last buffer.
func (d *decoder) add(k recordKind, body []byte) {
	r := d.open.records
	r.data = r.data[:len(r.data)+len(body)]
	r.list = append(r.list, record{k, len(r.data)})
	d.count++
}

func (d *decoder) flush() {
	if d.open != nil {
		d.work <- d.open
		d.open = nil
	}
}

// end waits for the workers. It returns the error of the first record that could not be decoded.
func (d *decoder) end() ([]*decodeChunk, error) {
	d.flush()
	close(d.work)
	d.workers.Wait()
	for _, p := range d.chunks {
		if p.err != nil {
			return nil, p.err
		}
	}
	return d.chunks, nil
}

func (p *decodeChunk) decode(r *rowDecoder) error {
	start := 0
	for i, one := range p.records.list {
		if err := p.rows.add(r, one.kind, p.records.data[start:one.end]); err != nil {
			return fmt.Errorf("row %d: %w", p.first+uint64(i), err)
		}
		start = one.end
	}
	return nil
}

// decodedRows holds rows in stream order.
type decodedRows struct {
	nodes        []*nodeRow
	instances    []*instanceRow
	checks       []*checkRow
	keys         []*catalog.Pair
	tombstones   []*tombstone
	versions     []*version
	dedup        []*dedupEntry
	sessions     []*catalog.Session
	delays       []*catalog.LockDelay
	coordinates  []*catalog.NodeCoordinate
	events       []*catalog.Event
	queries      []*catalog.PreparedQuery
	observations []*catalog.Observation
	tsigKeys     []*dynamic.Key
	records      []*dynamic.Record
	transitions  []*catalog.HealthTransition
	brakes       []*catalog.Brake
	autopilot    *catalog.Autopilot
	datacenters  *catalog.Datacenters
	zoneKeys     *zonekeys.Set
	trust        *enrolment.Trust
	invitations  []*enrolment.Invitation
	hosts        []*enrolment.Host
	zone         *catalog.Zone
	lineage      *catalog.Lineage
	level        *levelRecord
	acl          aclRows
	sums         rowSums // of nodes, instances and checks
}

// add decodes one record.
func (p *decodedRows) add(r *rowDecoder, k recordKind, body []byte) error {
	switch k {
	case recordNode:
		return addPacked(&p.nodes, &p.sums, r, body, &r.node, rowjson.ReadNode, packNode)
	case recordInstance:
		return addPacked(&p.instances, &p.sums, r, body, &r.instance, rowjson.ReadInstance, packInstance)
	case recordCheck:
		return addPacked(&p.checks, &p.sums, r, body, &r.check, rowjson.ReadCheck, packCheck)
	case recordVersion:
		v := new(version)
		p.versions = append(p.versions, v)
		err := decodeRow(&r.json, body, v, readVersion)
		v.Resource = strings.Clone(v.Resource)
		return err
	case recordObserved:
		return addJSON(&p.observations, body)
	case recordCoordinate:
		return addJSON(&p.coordinates, body)
	case recordTransition:
		return addJSON(&p.transitions, body)
	case recordBrake:
		return addJSON(&p.brakes, body)
	case recordEvent:
		return addCompiled(&p.events, body, (*catalog.Event).Compile)
	case recordPreparedQuery:
		return addCompiled(&p.queries, body, (*catalog.PreparedQuery).Compile)
	case recordTSIGKey:
		return addJSON(&p.tsigKeys, body)
	case recordDNSRecord:
		return addJSON(&p.records, body)
	case recordSession:
		return addJSON(&p.sessions, body)
	case recordKey:
		return addKeyed(&p.keys, body, func(r *rowjson.Pair) (*catalog.Pair, []byte) { return r.Decode(), r.Key })
	case recordTombstone:
		return addKeyed(&p.tombstones, body, func(r *tombstoneRecord) (*tombstone, []byte) { return &tombstone{string(r.Key), r.Index}, r.Key })
	case recordDelay:
		return addKeyed(&p.delays, body, func(r *delayRecord) (*catalog.LockDelay, []byte) {
			return &catalog.LockDelay{Key: string(r.Key), Delay: r.Delay, Index: r.Index}, r.Key
		})
	case recordDedup:
		var r dedupRecord
		if err := json.Unmarshal(body, &r); err != nil {
			return err
		}
		m, err := r.entry()
		p.dedup = append(p.dedup, m)
		return err
	case recordAutopilot:
		p.autopilot = &catalog.Autopilot{}
		return json.Unmarshal(body, p.autopilot)
	case recordDatacenters:
		p.datacenters = &catalog.Datacenters{}
		return json.Unmarshal(body, p.datacenters)
	case recordTrust:
		p.trust = &enrolment.Trust{}
		return json.Unmarshal(body, p.trust)
	case recordInvitation:
		return addJSON(&p.invitations, body)
	case recordHost:
		return addJSON(&p.hosts, body)
	case recordZoneKeys:
		p.zoneKeys = &zonekeys.Set{}
		return json.Unmarshal(body, p.zoneKeys)
	case recordZone:
		p.zone = &catalog.Zone{}
		return json.Unmarshal(body, p.zone)
	case recordLineage:
		p.lineage = &catalog.Lineage{}
		return json.Unmarshal(body, p.lineage)
	case recordLevel:
		p.level = &levelRecord{}
		return json.Unmarshal(body, p.level)
	}
	return p.acl.add(k, body)
}

func addJSON[T any](to *[]*T, body []byte) error {
	row := new(T)
	*to = append(*to, row)
	return json.Unmarshal(body, row)
}

// rowDecoder holds one worker's reusable state.
type rowDecoder struct {
	json       rowjson.Reader // its strings are valid only until the next row
	verifyOnly bool           // decode rows but do not keep them
	hasher     hasher

	// Scratch rows, overwritten by each record of their kind.
	node     catalog.Node
	instance catalog.Instance
	check    catalog.Check
}

// addPacked decodes a row of a [packedTable]. Packing copies its strings.
func addPacked[T any](to *[]*packed.Row[T], sums *rowSums, r *rowDecoder, body []byte, row *T, read func(*rowjson.Reader, *T), pack func(*T) *packed.Row[T]) error {
	*row = *new(T)
	err := decodeRow(&r.json, body, row, read)
	if err == nil && !r.verifyOnly {
		*to = append(*to, pack(row))
		r.hasher.add(sums, row)
	}
	return err
}

// addCompiled decodes a row and compiles its patterns.
func addCompiled[T any](to *[]*T, body []byte, compile func(*T)) error {
	err := addJSON(to, body)
	if err == nil {
		compile((*to)[len(*to)-1])
	}
	return err
}

// addKeyed decodes a row whose record holds the key as bytes.
func addKeyed[R, T any](to *[]*T, body []byte, convert func(*R) (*T, []byte)) error {
	var r R
	if err := json.Unmarshal(body, &r); err != nil {
		return err
	}
	row, key := convert(&r)
	if len(key) == 0 {
		return fmt.Errorf("key is empty")
	}
	*to = append(*to, row)
	return nil
}

// decodeRow decodes into an empty row with a fast decoder. It falls back to encoding/json for an unknown field or
// unusual value.
func decodeRow[T any](r *rowjson.Reader, body []byte, row *T, read func(*rowjson.Reader, *T)) error {
	r.Begin(body)
	read(r, row)
	if r.OK() {
		return nil
	}
	*row = *new(T)
	return json.Unmarshal(body, row)
}

func readVersion(r *rowjson.Reader, v *version) {
	for name := r.Next(); name != nil; name = r.Next() {
		switch string(name) {
		case "Resource":
			v.Resource = r.Text()
		case "Index":
			v.Index = r.Uint()
		default:
			r.Fail()
		}
	}
}

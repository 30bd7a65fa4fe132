package answers

import (
	"bytes"
	"encoding/binary"
	"time"

	"muster/dns/balance"
	"muster/dns/internal/wire"
	"muster/dns/resolve"
)

// Response is an answer in wire format. It is packed once; each reply copies it and patches what differs. It is
// immutable. The fields that a hit reads come first, and fill one CPU cache line.
type Response struct {
	// data holds four parts in a row:
	//  1. The header, the lower-case question and the records that every reply has.
	//  2. The extended errors, as options of the OPT record.
	//  3. The same with their texts, if there are any.
	//  4. The selectable records, of which a reply has some or all.
	data                []byte
	fixed, errors, text uint32 // ends of the first three parts
	keep                uint32 // selectable records per reply, if they fit
	maxRecord           uint16 // size of the largest selectable record; 0 if there are none
	MaxSize             uint16 // size of the longest reply without OPT; 65535 if it is longer or a limit always drops records
	name                uint8  // length of the query name
	Slow                bool   // the slow path or the recursors answer; data has just the question
	serial              uint16 // offset of the SOA serial, which each reply patches; 0 if there is none
	anew                bool   // each reply draws its own selection
	Conditional         bool   // it needs more than watches, so the catalog's generation does not show that it is valid
	Completes           bool   // clients that may use the recursors get another response
	signed              bool   // it has signatures
	Unsigned            bool   // the client wants signatures, and no server is in reach
	selection           *selection
	Choice              *balance.Lottery // if set, each reply is the response for a winner; data has just the question
	required            uint32           // if it is signed: the size of a reply without the additional section
	Cell                int              // metrics cell
	OldCopy             string           // the datacenter whose age the first extended error gives, if any
	Instances           int              // as in resolve.Answer
	Patch               patchInfo
	// Pending is set if the response is Slow for lack of a recursor's reply. If it is still valid at that time, the reply
	// is never cached: it has TTL 0, or comes from the hosts file.
	Pending    time.Time
	Inventable bool // as in resolve.Dependencies

	resolve.Validity
	Reason resolve.Reason
	Size   int // approximate memory use in bytes
}

// Key returns the cache key: query name and type.
func (resp *Response) Key() []byte {
	return resp.data[wire.HeaderSize : wire.HeaderSize+int(resp.name)+2]
}

// Rcode returns the response code.
func (resp *Response) Rcode() int { return int(resp.data[3] & 0xf) }

// Positive reports whether the response has answer records.
func (resp *Response) Positive() bool {
	return resp.maxRecord > 0 || resp.data[6]|resp.data[7] != 0
}

// Slow returns a response that only says that the slow path answers the question.
func Slow(q *Query) *Response {
	resp := questionOnly(q)
	resp.Slow = true
	return resp
}

// ChoiceAmong returns a response that only says how each reply selects one of several answers.
func ChoiceAmong(q *Query, lottery *balance.Lottery) *Response {
	resp := questionOnly(q)
	resp.Choice = lottery
	return resp
}

func questionOnly(q *Query) *Response {
	data := append(make([]byte, wire.HeaderSize, wire.HeaderSize+q.NameLen+2), q.WireKey()...)
	return &Response{data: data, name: uint8(q.NameLen)}
}

// LeavesNoRoom reports whether the selectable records certainly overflow a reply of this size. The reply then has no
// additional section.
func (resp *Response) LeavesNoRoom(size int) bool {
	smallest := int(resp.maxRecord)
	if resp.selection != nil {
		smallest = resp.selection.smallest
	}
	return resp.keep > 0 && int(resp.fixed)+int(resp.keep)*smallest > size
}

// SlotBytes is the overhead of a cached response: the struct and two table slots.
const SlotBytes = 400

// ComputeSize estimates the response's memory use.
func (resp *Response) ComputeSize() {
	const perCondition = 96
	resp.Size = SlotBytes + cap(resp.data) + len(resp.Reason.Subject) + 16*cap(resp.Patch.order)
	resp.Size += 8*cap(resp.Watches) + perCondition*len(resp.Conditions)
	if resp.selection != nil {
		resp.Size += resp.selection.bytes()
	}
	if resp.Choice != nil {
		resp.Size += resp.Choice.Bytes()
	}
}

// Errors returns the packed extended errors, without and with their texts. The second is empty if none has a text.
func (resp *Response) Errors() (codes, texts []byte) {
	return resp.data[resp.fixed:resp.errors], resp.data[resp.errors:resp.text]
}

// HasErrors reports whether the response has extended errors.
func (resp *Response) HasErrors() bool { return resp.fixed != resp.errors }

// ReplyParams holds the parts of a reply that depend on the client or the time.
type ReplyParams struct {
	Limit     int          // bytes
	Serial    uint32       // SOA serial
	Recursion bool         // the client may use the recursors
	Texts     []byte       // the extended errors with their texts, if there are any that the client may see
	MarkTC    bool         // set TC when records are left out
	Seed      balance.Seed // selects the records if not all are sent
}

// Write replaces the query in msg by its reply and returns the size. msg must hold to.Limit bytes. If the fixed part
// and one record do not fit, Write returns 0 and leaves msg unchanged for the slow path.
func (resp *Response) Write(msg []byte, q *Query, to *ReplyParams, p *balance.Picker) int {
	errors := resp.data[resp.fixed:resp.errors]
	space := to.Limit - int(resp.fixed) - q.OPTSize(errors)
	n := q.End()

	// A part of a signed RRset is invalid, so the client gets no record and asks again over TCP.
	if resp.signed && to.MarkTC && int(resp.required)+q.OPTSize(errors) > to.Limit {
		if n+q.OPTSize(errors) > to.Limit {
			return 0
		}

		writeHeader(msg, resp.data, to.Recursion)
		msg[2] |= wire.BitTC
		clear(msg[6:wire.HeaderSize])
		return q.PutOPT(msg, n, errors)
	}

	if space < int(resp.maxRecord) {
		return 0
	}
	writeHeader(msg, resp.data, to.Recursion)
	n += copy(msg[n:], resp.data[n:resp.fixed])
	if resp.serial > 0 {
		binary.BigEndian.PutUint32(msg[resp.serial:], to.Serial)
	}
	if resp.anew {
		to.Seed = balance.Seed(p.Rand.Uint64())
	}
	whole := true
	if resp.selection != nil {
		n, whole = resp.writeSelection(msg, n, n+space, to, p)
	} else if resp.maxRecord > 0 {
		n, whole = resp.writeShuffled(msg, n, space, to, p)
	}
	if len(to.Texts) > 0 && whole && n+q.OPTSize(to.Texts) <= to.Limit { // a text never displaces a record
		errors = to.Texts
	}
	return q.PutOPT(msg, n, errors)
}

// writeHeader turns the query's header in msg into a reply header like the template. It keeps the ID, RD and CD.
func writeHeader(msg, like []byte, recursion bool) {
	msg[2] = msg[2]&wire.BitRD | like[2]
	msg[3] = msg[3]&wire.BitCD | like[3]
	if recursion {
		msg[3] |= wire.BitRA
	}
	copy(msg[4:wire.HeaderSize], like[4:wire.HeaderSize])
}

// writeShuffled appends selectable records of equal size and priority in random order. whole is false if some
// did not fit.
func (resp *Response) writeShuffled(msg []byte, n, space int, to *ReplyParams, p *balance.Picker) (end int, whole bool) {
	records, each := resp.data[resp.text:], int(resp.maxRecord)
	m := min(int(resp.keep), space/each)
	wire.AddCount(msg[6:], m)
	if m < int(resp.keep) && to.MarkTC {
		msg[2] |= wire.BitTC
	}
	for _, i := range p.Some(len(records)/each, m, to.Seed) {
		n += copy(msg[n:], records[int(i)*each:][:each])
	}
	return n, m == int(resp.keep)
}

// selection describes a response's selectable records when a plain shuffle is not enough: they differ in size, priority
// or weight, or they have glue.
type selection struct {
	balance.Plan
	at       []uint32 // offset of each record, and the end of the last
	smallest int      // size of the smallest record

	light *balance.Light // set if each reply draws among light addresses; all records then have the same size

	// targets holds the glue of each target. targetOf maps a record to its target, and is nil if there is no glue.
	targets  [][]glueRecord
	targetOf []uint32
	shared   bool // some records have the same target
	tail     int  // length of the suffix that all target names share
}

func (resp *Response) record(i uint32) []byte {
	return resp.data[resp.selection.at[i]:resp.selection.at[i+1]]
}

// writeSelection appends to msg[:n] as many records as fit in limit bytes, then their glue. It sets the counts and TC.
func (resp *Response) writeSelection(msg []byte, n, limit int, to *ReplyParams, p *balance.Picker) (end int, whole bool) {
	c := resp.selection
	picks, whole := resp.picks(limit-n, to, p)
	first := n
	for _, i := range picks {
		n += copy(msg[n:], resp.record(i))
	}
	wire.AddCount(msg[6:], len(picks))
	switch {
	case !whole:
		if to.MarkTC {
			msg[2] |= wire.BitTC
		}
	case c.targetOf != nil:
		return resp.writeGlue(msg, first, n, limit, picks)
	}
	return n, whole
}

// picks selects as many records as fit in space bytes. whole is false if the reply should have more.
func (resp *Response) picks(space int, to *ReplyParams, p *balance.Picker) (picks []uint32, whole bool) {
	c := resp.selection
	if c.light != nil {
		return p.PickLight(&c.Plan, c.light, space/c.smallest, to.Seed)
	}

	sizes := c.at
	if c.smallest == int(resp.maxRecord) {
		sizes = nil // all have the same size
	}
	picks = p.Pick(&c.Plan, min(c.Keep, space/c.smallest), to.Seed, sizes, space)
	return picks, len(picks) == c.Keep
}

// glueRecord locates one additional record in a packed response. Its owner is a pointer to the target name, which is
// back bytes into the answer record. If back is 0, the owner needs no patching.
type glueRecord struct {
	from, to uint32
	back     uint16
}

// maxPointer is the highest offset that a compression pointer can reach.
const maxPointer = 1<<14 - 1

// writeGlue appends the glue of the picked records, once per target, until a record does not fit. The picked records
// start at offset first.
func (resp *Response) writeGlue(msg []byte, first, n, limit int, picks []uint32) (_ int, whole bool) {
	c, at, records := resp.selection, first, 0
	defer func() { wire.AddCount(msg[10:], records) }()
	for k, i := range picks {
		record := resp.record(i)
		if target := c.targetOf[i]; !c.shared || c.isFirst(target, picks[:k]) {
			for _, g := range c.targets[target] {
				end := 0
				if g.back == 0 || at+int(g.back) <= maxPointer {
					end = resp.putGlue(msg[:limit], n, g, at)
				} else {
					end = resp.putFarGlue(msg[:limit], n, g, record, first, resp.record(picks[0]))
				}
				if end == 0 {
					return n, false
				}
				n = end
				records++
			}
		}
		at += len(record)
	}
	return n, true
}

// putGlue appends a glue record for the answer record at offset at. It returns the new end, or 0 if the record does not
// fit.
func (resp *Response) putGlue(msg []byte, n int, g glueRecord, at int) (end int) {
	rr := resp.data[g.from:g.to]
	if n+len(rr) > len(msg) {
		return 0
	}
	copy(msg[n:], rr)
	if g.back > 0 {
		binary.BigEndian.PutUint16(msg[n:], 0xc000|uint16(at+int(g.back)))
	}
	return n + len(rr)
}

// putFarGlue is putGlue for an answer record beyond maxPointer. It spells out the target name up to the common suffix,
// and points to that suffix in the first answer record.
func (resp *Response) putFarGlue(msg []byte, n int, g glueRecord, record []byte, first int, firstRecord []byte) (end int) {
	from, to := targetIn(record)
	_, firstEnd := targetIn(firstRecord)
	name, rest := record[from:to-resp.selection.tail], resp.data[g.from+2:g.to]
	if n+len(name)+2+len(rest) > len(msg) {
		return 0
	}
	n += copy(msg[n:], name)
	if resp.selection.tail > 0 {
		binary.BigEndian.PutUint16(msg[n:], 0xc000|uint16(first+firstEnd-resp.selection.tail))
		n += 2
	}
	return n + copy(msg[n:], rest)
}

// isFirst reports whether no earlier pick has this target.
func (c *selection) isFirst(target uint32, before []uint32) bool {
	for _, i := range before {
		if c.targetOf[i] == target {
			return false
		}
	}
	return true
}

// targetIn returns the bounds of the target name in a packed SRV, SVCB or HTTPS record.
func targetIn(record []byte) (from, to int) {
	from, _, _ = wire.SkipName(record, 0)
	srv := record[from+1] == 33
	if from += wire.RecordFixed + 2; srv { // skip the priority
		from += 4 // skip weight and port
	}
	to, _, _ = wire.SkipName(record, from)
	return from, to
}

// commonTail returns the length of the whole labels that all target names end in, or 0 if they share only the root.
func (c *selection) commonTail(msg []byte) int {
	var tail []byte
	for i := range c.targetOf {
		record := msg[c.at[i]:c.at[i+1]]
		from, to := targetIn(record)
		if i == 0 {
			tail = record[from:to]
		}
		tail = sharedTail(tail, record[from:to])
	}
	if len(tail) < 2 {
		return 0
	}
	return len(tail)
}

func sharedTail(a, b []byte) []byte {
	for !bytes.Equal(a, b) {
		if len(a) >= len(b) {
			a = a[1+a[0]:]
		} else {
			b = b[1+b[0]:]
		}
	}
	return a
}

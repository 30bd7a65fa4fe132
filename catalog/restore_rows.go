package catalog

import (
	"encoding/json"
	"fmt"
	"strings"

	"muster/catalog/dynamic"
	"muster/catalog/internal/packed"
	"muster/catalog/internal/rowjson"
	"muster/catalog/zonekeys"
)

// decodedRows holds rows in stream order.
type decodedRows struct {
	nodes        []*nodeRow
	instances    []*instanceRow
	checks       []*checkRow
	keys         []*Pair
	tombstones   []*tombstone
	versions     []*version
	dedup        []*dedupEntry
	sessions     []*Session
	delays       []*LockDelay
	coordinates  []*NodeCoordinate
	events       []*Event
	queries      []*PreparedQuery
	observations []*Observation
	tsigKeys     []*dynamic.Key
	records      []*dynamic.Record
	transitions  []*HealthTransition
	brakes       []*Brake
	autopilot    *Autopilot
	datacenters  *Datacenters
	zoneKeys     *zonekeys.Set
	zone         *Zone
	lineage      *Lineage
	level        *levelRecord
	acl          aclRows
	sums         rowSums // of nodes, instances and checks
}

// add decodes one record.
func (p *decodedRows) add(r *rowDecoder, k recordKind, body []byte) error {
	switch k {
	case recordNode:
		return addPacked(&p.nodes, &p.sums, r, body, &r.node, readNode, packNode)
	case recordInstance:
		return addPacked(&p.instances, &p.sums, r, body, &r.instance, readInstance, packInstance)
	case recordCheck:
		return addPacked(&p.checks, &p.sums, r, body, &r.check, readCheck, packCheck)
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
		return addCompiled(&p.events, body, (*Event).Compile)
	case recordPreparedQuery:
		return addCompiled(&p.queries, body, (*PreparedQuery).Compile)
	case recordTSIGKey:
		return addJSON(&p.tsigKeys, body)
	case recordDNSRecord:
		return addJSON(&p.records, body)
	case recordSession:
		return addJSON(&p.sessions, body)
	case recordKey:
		return addKeyed(&p.keys, body, func(r *pairRecord) (*Pair, []byte) { return r.Decode(), r.Key })
	case recordTombstone:
		return addKeyed(&p.tombstones, body, func(r *tombstoneRecord) (*tombstone, []byte) { return &tombstone{string(r.Key), r.Index}, r.Key })
	case recordDelay:
		return addKeyed(&p.delays, body, func(r *delayRecord) (*LockDelay, []byte) {
			return &LockDelay{string(r.Key), r.Delay, r.Index}, r.Key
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
		p.autopilot = &Autopilot{}
		return json.Unmarshal(body, p.autopilot)
	case recordDatacenters:
		p.datacenters = &Datacenters{}
		return json.Unmarshal(body, p.datacenters)
	case recordZoneKeys:
		p.zoneKeys = &zonekeys.Set{}
		return json.Unmarshal(body, p.zoneKeys)
	case recordZone:
		p.zone = &Zone{}
		return json.Unmarshal(body, p.zone)
	case recordLineage:
		p.lineage = &Lineage{}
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
	node     Node
	instance Instance
	check    Check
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

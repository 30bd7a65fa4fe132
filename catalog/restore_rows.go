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
type pile struct {
	nodes        []*nodeRow
	instances    []*instanceRow
	checks       []*checkRow
	keys         []*Pair
	graves       []*grave
	versions     []*version
	memories     []*memory
	sessions     []*Session
	delays       []*Delay
	coordinates  []*NodeCoordinate
	events       []*Event
	queries      []*PreparedQuery
	observations []*Observation
	tsigKeys     []*dynamic.Key
	records      []*dynamic.Record
	turns        []*Turn
	brakes       []*Brake
	autopilot    *Autopilot
	datacenters  *Datacenters
	zoneKeys     *zonekeys.Set
	zone         *Zone
	lineage      *Lineage
	level        *levelRecord
	acl          pileOfACL
	sums         rowSums // of nodes, instances and checks
}

// add decodes one record.
func (p *pile) add(r *reading, k recordKind, body []byte) error {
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
	case recordTurn:
		return addJSON(&p.turns, body)
	case recordBrake:
		return addJSON(&p.brakes, body)
	case recordEvent:
		return addCompiled(&p.events, body, (*Event).compile)
	case recordPreparedQuery:
		return addCompiled(&p.queries, body, (*PreparedQuery).compile)
	case recordTSIGKey:
		return addJSON(&p.tsigKeys, body)
	case recordDNSRecord:
		return addJSON(&p.records, body)
	case recordSession:
		return addJSON(&p.sessions, body)
	case recordKey:
		return addKeyed(&p.keys, body, func(r *pairRecord) (*Pair, []byte) { return r.Decode(), r.Key })
	case recordGrave:
		return addKeyed(&p.graves, body, func(r *graveRecord) (*grave, []byte) { return &grave{string(r.Key), r.Index}, r.Key })
	case recordDelay:
		return addKeyed(&p.delays, body, func(r *delayRecord) (*Delay, []byte) {
			return &Delay{string(r.Key), r.Delay, r.Index}, r.Key
		})
	case recordMemory:
		var r memoryRecord
		if err := json.Unmarshal(body, &r); err != nil {
			return err
		}
		m, err := r.memory()
		p.memories = append(p.memories, m)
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
type reading struct {
	json   rowjson.Reader // its strings are valid only until the next row
	tried  bool           // decode rows but do not keep them
	hasher hasher

	// Scratch rows, overwritten by each record of their kind.
	node     Node
	instance Instance
	check    Check
}

// addPacked decodes a row of a [packedTable]. Packing copies its strings.
func addPacked[T any](to *[]*packed.Row[T], sums *rowSums, r *reading, body []byte, row *T, read func(*rowjson.Reader, *T), pack func(*T) *packed.Row[T]) error {
	*row = *new(T)
	err := decodeRow(&r.json, body, row, read)
	if err == nil && !r.tried {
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

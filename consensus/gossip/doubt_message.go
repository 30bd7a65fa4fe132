package gossip

import (
	"math"
	"net/netip"
)

// pingRequestLevel is the catalog level of the first release that supports ping requests. Older agents would log them
// as malformed.
const pingRequestLevel = 3

// pingRequest asks a member whether it can reach the member Name.
type pingRequest struct {
	ID   uint64 // repeated in the result
	From string // the sender
	At   netip.AddrPort
	Name string
}

func (m pingRequest) encode() []byte {
	e := encoder{kindPingRequest}
	e.number(m.ID)
	e.string(m.From)
	e.address(m.At)
	e.string(m.Name)
	return e
}

func decodePingRequest(d *decoder) (pingRequest, error) {
	m := pingRequest{ID: d.number(math.MaxUint64), From: d.string(maxMemberName), At: d.address(), Name: d.string(maxMemberName)}
	return m, d.err
}

// pingResult is the reply to a pingRequest.
type pingResult struct {
	ID      uint64
	Reached bool
}

func (m pingResult) encode() []byte {
	e := encoder{kindPingResult}
	e.number(m.ID)
	e.number(boolToNumber(m.Reached))
	return e
}

func decodePingResult(d *decoder) (pingResult, error) {
	m := pingResult{ID: d.number(math.MaxUint64), Reached: d.number(1) == 1}
	return m, d.err
}

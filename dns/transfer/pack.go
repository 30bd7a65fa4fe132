package transfer

import (
	"encoding/binary"

	mdns "github.com/miekg/dns"

	"muster/dns/internal/wire"
)

// packer packs records into one message. Consecutive records often have the same owner, so it caches the last one.
type packer struct {
	names map[string]int
	owner string // the last owner; at is a compression pointer to it
	at    uint16
}

// pack packs a record at buf[off:] and returns the end. After an error the caller must start a new message.
func (p *packer) pack(rr mdns.RR, buf []byte, off int) (end int, err error) {
	switch rr.(type) {
	case *mdns.A, *mdns.AAAA, *mdns.SRV:
	default:
		return mdns.PackRR(rr, buf, off, p.names, true)
	}
	if off, err = p.packOwner(rr.Header().Name, buf, off); err != nil {
		return 0, err
	}
	end, ok := wire.PackWithoutOwner(rr, buf, off)
	if !ok {
		return 0, mdns.ErrBuf
	}
	return end, nil
}

func (p *packer) packOwner(name string, buf []byte, off int) (end int, err error) {
	if name == p.owner {
		if off+2 > len(buf) {
			return 0, mdns.ErrBuf
		}
		binary.BigEndian.PutUint16(buf[off:], p.at)
		return off + 2, nil
	}
	end, err = mdns.PackDomainName(name, buf, off, p.names, true)
	if err != nil {
		return 0, err
	}
	p.owner, p.at = name, 0xc000|uint16(off)
	if end-off == 2 { // the owner was packed as a pointer
		p.at = binary.BigEndian.Uint16(buf[off:])
	}
	return end, nil
}

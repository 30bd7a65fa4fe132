package endpoint

// The memory for a decoded body depends on the number of its values, and hardly on its length. The three bytes of "{},"
// in a list of checks become a whole definition, a copy of that, and a validation error.
const (
	bytesPerObject = 2048
	bytesPerValue  = 512
	// smallDecoded is the most memory that a decoded body may take without room at a gate.
	smallDecoded = 256 << 10
)

// AwaitRoomToDecode waits until there is memory for the values of the JSON body, and for the most extra bytes that the
// handler may derive from them. The request keeps that room until its handler returns. The error is Busy.
//
// Decode calls it, and only the first call takes room. So a handler has to call it only if it has a decoder of its own, or
// needs extra bytes.
func (r *Request) AwaitRoomToDecode(mostExtra int) (err error) {
	size := decodedSize(r.Body) + mostExtra
	if size <= smallDecoded || r.decodedRoom != nil {
		return nil
	}

	r.decodedRoom, err = r.d.Admission.Decoded.Reserve(r.Context(), r.caller(), size, r.d.holdTimeout())
	return err
}

// ShrinkDecoded gives back the surplus room, once the handler knows how many extra bytes it really needs.
func (r *Request) ShrinkDecoded(extra int) {
	if r.decodedRoom != nil {
		r.decodedRoom.Shrink(decodedSize(r.Body) + extra)
	}
}

// ReleaseDecoded gives the room back before the handler returns. It does nothing if the request holds none.
func (r *Request) ReleaseDecoded() {
	if r.decodedRoom != nil {
		r.decodedRoom.Leave()
		r.decodedRoom = nil
	}
}

// decodedSize estimates the memory for decoding and validating a body. It ignores what is inside strings, so that a
// heartbeat with JSON as its output never waits.
func decodedSize(body []byte) (size int) {
	inString := false
	hasComment := false // a quote in a comment starts no string, so everything counts from there on

	for i := 0; i < len(body); i++ {
		switch c := body[i]; {
		case c == '"' && !hasComment:
			inString = !inString
		case inString:
			if c == '\\' {
				i++
			}
		case c == '/':
			hasComment = true
		case c == '{':
			size += bytesPerObject
		case c == '[', c == ',':
			size += bytesPerValue
		}
	}
	return size
}

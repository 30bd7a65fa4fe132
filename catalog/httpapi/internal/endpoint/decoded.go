package endpoint

// The memory for a decoded body depends on the number of its values, and hardly on its length. The three bytes of "{},"
// in a list of checks become a whole definition, a copy of that, and a validation error.
const (
	bytesPerObject = 2048
	bytesPerValue  = 512
	// smallDecoded is the most memory that a decoded body may take without room at a gate.
	smallDecoded = 256 << 10
)

// AwaitRoomToDecode waits until there is memory for the values of the JSON body, unless they are few. The request keeps
// that room until its handler returns. The error is Busy.
//
// Decode calls it, and only the first call takes room. So a handler has to call it only if it has a decoder of its own, or
// will call AwaitRoomToDerive. mostDerived is the most that it will ask for there. That room is taken now, because
// requests that hold room while they wait for more would block each other.
func (r *Request) AwaitRoomToDecode(mostDerived int) error {
	size := decodedSize(r.Body)
	if size <= smallDecoded || r.decodedRoom != nil {
		return nil
	}
	return r.enterDecoded(size + mostDerived)
}

// AwaitRoomToDerive waits until there is memory for the decoded body, and for the bytes that the handler is about to
// derive from it. If AwaitRoomToDecode has taken more than that, the rest is given back. The error is Busy.
func (r *Request) AwaitRoomToDerive(derived int) error {
	size := decodedSize(r.Body) + derived
	switch {
	case r.decodedRoom != nil:
		r.decodedRoom.Shrink(size)
	case size > smallDecoded:
		return r.enterDecoded(size)
	}
	return nil
}

func (r *Request) enterDecoded(size int) (err error) {
	r.decodedRoom, err = r.d.Admission.Decoded.Reserve(r.Context(), r.caller(), size, r.d.holdTimeout())
	return err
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

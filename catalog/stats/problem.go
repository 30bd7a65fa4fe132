package stats

// Error is the key of an error's text that comes with a [Code]. A command decides by the code, and only shows the text.
type Error string

func (k Error) path() string { return string(k) }

// Code is the kind of an error. A command treats a code that it does not know like [Other].
type Code string

// Other is the code of every error that has none of its own.
const Other Code = "other"

// The codes of [Pool.JoinError]. If the gossip keys are the cause, the code is a gossip.Mismatch.
const (
	OtherDatacenter Code = "other_datacenter"
	NameTaken       Code = "name_taken"
)

// The codes of [FeedError].
const (
	OtherServerName Code = "other_server_name" // the server's certificate is for another domain or datacenter
	HandshakeCutOff Code = "handshake_cut_off" // the server has ended the connection within the TLS handshake
	CutOff          Code = "cut_off"           // the server has ended the connection at another time
	Unreachable     Code = "unreachable"       // TCP does not connect
	HandshakeHangs  Code = "handshake_hangs"   // TCP connects, and the TLS handshake runs out of time
	TokenRefused    Code = "token_refused"     // the server answers 403
	OldServer       Code = "old_server"        // the server's release is too old for this agent
)

// The codes of [NotListeningOn].
const (
	AddressAbsent Code = "address_absent" // the host does not have the address
	KeptOut       Code = "kept_out"       // the bridge of the containers may also lead to the network
)

// CodesGroup has the code of each [Error], by its key. It is for programs, so `muster info` leaves it out.
const CodesGroup Group = "error_codes"

// Problem is the value of an [Error].
type Problem struct {
	Text string // empty if there is no error
	Code Code
}

// Problem returns an error with its code.
func (v Values) Problem(k Error) Problem {
	return Problem{Text: v.Text(k), Code: Code(v[string(CodesGroup)][k.path()])}
}

// SetProblem sets an error with its code.
func (v Values) SetProblem(k Error, err error, code Code) {
	v.set(k, err.Error())
	v.group(string(CodesGroup))[k.path()] = string(code)
}

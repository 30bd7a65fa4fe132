package gossip

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/memberlist"
)

var floodKey = bytes.Repeat([]byte{7}, 32)

// encryptedHeader announces an encrypted message.
func encryptedHeader(size int) []byte {
	return binary.BigEndian.AppendUint32([]byte{msgEncrypted}, uint32(size))
}

// plainMessage encodes values as memberlist does.
func plainMessage(kind byte, values ...any) []byte {
	b := bytes.NewBuffer([]byte{kind})
	encoder := codec.NewEncoder(b, &codec.MsgpackHandle{})
	for _, v := range values {
		encoder.MustEncode(v)
	}
	return b.Bytes()
}

type fields = map[string]any

func TestAnnouncedSize(t *testing.T) {
	ring, _ := memberlist.NewKeyring(nil, floodKey)
	plain, strict := &inspector{}, &inspector{keys: &keyring{ring: ring}}
	lenient := &inspector{keys: strict.keys, acceptPlain: true}
	state := plainMessage(msgPushPull, fields{"Nodes": 100, "UserStateLen": 7, "Join": true})
	const refused = -1

	for _, tt := range []struct {
		name   string
		by     *inspector
		stream []byte
		want   int
	}{
		{"encrypted", strict, encryptedHeader(1234), 1234},
		{"more than memberlist reads", strict, encryptedHeader(largestMessage + 1), 0},
		{"encrypted, at an agent without a key", plain, encryptedHeader(largestMessage), smallMessage},
		{"plain, at an agent that requires a key", strict, state, smallMessage},
		{"plain, while that is still accepted", lenient, state, 100*plainMemberBytes + 7},
		{"a million members", plain, plainMessage(msgPushPull, fields{"Nodes": 1 << 20}), refused},
		{"a negative length", plain, plainMessage(msgPushPull, fields{"Nodes": 1000, "UserStateLen": -1}), refused},
		{"a padded header", plain, plainMessage(msgPushPull, fields{"Pad": strings.Repeat("x", 1000)}), refused},
		{"a message of muster", plain, plainMessage(msgUser, fields{"UserMsgLen": 1 << 20}), 1 << 20},
		{"compressed", plain, []byte{msgCompressed}, largestMessage},
		{"a ping", plain, []byte{msgPing}, smallMessage},
	} {
		size, err := tt.by.announcedSize(bytes.NewReader(tt.stream))
		if err != nil {
			size = refused
		}
		if size != tt.want {
			t.Errorf("%s: %d (%v), want %d", tt.name, size, err, tt.want)
		}
	}
}

func TestPlainPacketsMayNotBeCompressed(t *testing.T) {
	compound := func(a, b []byte) []byte {
		return slices.Concat([]byte{msgCompound, 2, 0, byte(len(a)), 0, byte(len(b))}, a, b)
	}
	ping, compressed := []byte{msgPing, 0x80}, []byte{msgCompressed, 0x80}

	for name, tt := range map[string]struct {
		packet []byte
		want   error
	}{
		"two pings":           {compound(ping, ping), nil},
		"compressed":          {compressed, errCompressed},
		"in a nested message": {compound(ping, compound(ping, compressed)), errCompressed},
	} {
		if err := new(inspector).checkPacket(tt.packet); !errors.Is(err, tt.want) {
			t.Errorf("%s: %v, want %v", name, err, tt.want)
		}
	}
}

// stranger is a host that speaks to a gossip port without being a member.
type stranger struct {
	t *testing.T
	*machine
}

func (n *memoryNet) stranger(t *testing.T) stranger {
	return stranger{t, n.agent("stranger").Network.(*machine)}
}

// send opens a stream, and leaves it open until the test ends.
func (s stranger) send(to netip.AddrPort, data []byte) net.Conn {
	c, err := s.Dial(s.t.Context(), &net.Dialer{}, "tcp", to.String())
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = c.Close() })

	_, _ = c.Write(data) // the agent may have closed the stream already
	return c
}

func TestOnlyAFewLargeMessagesAreReadAtOnce(t *testing.T) {
	const size, senders = 1 << 20, 2 * messageRoom >> 20

	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		p := start(t, network.agent("s1", defaultTiming, withKeys(floodKey)))

		var conns []net.Conn
		for range senders {
			conns = append(conns, network.stranger(t).send(p.Addr(), encryptedHeader(size)))
			time.Sleep(time.Millisecond)
		}

		// The last sender completes its junk. The agent would refuse it at once, if it read it.
		last := conns[senders-1]
		_, _ = last.Write(make([]byte, size))
		_ = last.SetReadDeadline(time.Now().Add(100 * time.Millisecond))
		if n, _ := last.Read(make([]byte, 1)); n > 0 {
			t.Error("a message was read although the others hold all the room")
		}

		began := time.Now()
		join(t, start(t, network.agent("c1", defaultTiming, withKeys(floodKey))), p)
		if took := time.Since(began); took > 100*time.Millisecond {
			t.Errorf("a new member has waited %v for room", took)
		}
	})
}

// largeState returns a function that exchanges the state of a cluster with 5,000 members. They have all left, so that the
// receiver decodes them but probes none.
func largeState(t *testing.T) func(stranger, netip.AddrPort) error {
	const members = 5000
	m, err := meta{
		ID: "6a5b7c1e-0000-4000-8000-000000000001", Datacenter: "dc1", Build: "1.2.3", Protocol: Protocol, Run: 1,
		Tags: map[string]string{"padding": strings.Repeat("x", 100)},
	}.encode()
	if err != nil {
		t.Fatal(err)
	}

	values := []any{fields{"Nodes": members}}
	for n := range members {
		values = append(values, fields{
			"Name": fmt.Sprint("host-", n), "Addr": []byte{10, 9, byte(n >> 8), byte(n)}, "Port": 8301, "Meta": m,
			"Incarnation": 1, "State": int(memberlist.StateLeft), "Vsn": []byte{1, 5, 2, 1, Protocol, Protocol},
		})
	}
	message := encryptStream(t, plainMessage(msgPushPull, values...))
	if len(message) < 1<<20 {
		t.Fatalf("the state has only %d bytes", len(message))
	}

	return func(from stranger, to netip.AddrPort) error {
		// The state arrives in two parts, so that all exchanges are under way together.
		c := from.send(to, message[:1000])
		time.Sleep(200 * time.Millisecond)
		_, _ = c.Write(message[1000:])

		reply, err := io.ReadAll(c)
		if len(reply) < 5 {
			return fmt.Errorf("no reply: %v", err)
		}
		if plain, ok := decrypt([][]byte{floodKey}, reply[5:], reply[:5]); !ok || plain[0] != msgPushPull {
			return fmt.Errorf("the reply is %q", plain)
		}
		return nil
	}
}

// encryptStream encrypts a message with floodKey, as memberlist does.
func encryptStream(t *testing.T, plain []byte) []byte {
	block, err := aes.NewCipher(floodKey)
	if err != nil {
		t.Fatal(err)
	}
	gcm, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		t.Fatal(err)
	}

	const version = 1
	header := encryptedHeader(1 + len(plain) + gcm.Overhead())
	return slices.Concat(header, []byte{version}, gcm.Seal(nil, nil, plain, header))
}

func TestAHundredLargeExchangesAllGetThrough(t *testing.T) {
	exchange := largeState(t)

	inVirtualTime(t, func(t *testing.T, network *memoryNet) {
		p := start(t, network.agent("s1", defaultTiming, withKeys(floodKey)))

		var all sync.WaitGroup
		for range 100 {
			from := network.stranger(t)
			all.Go(func() {
				if err := exchange(from, p.Addr()); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
	})
}

func TestALargeExchangeSurvivesAFlood(t *testing.T) {
	exchange := largeState(t)

	for _, tt := range []struct {
		name        string
		hosts, each int // each host opens that many streams, announces a message, and then sends nothing
		size        int
		after       time.Duration // when the exchange begins
	}{
		{"one host takes all connections", 1, maxInbound, largestMessage, 0},
		{"a few hosts take all room", 4, 8, 1 << 20, 0},
		{"many hosts have queued up", maxInbound, 1, largestMessage, 6 * time.Second},
	} {
		t.Run(tt.name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, network *memoryNet) {
				p := start(t, network.agent("s1", defaultTiming, withKeys(floodKey)))
				for range tt.hosts {
					from := network.stranger(t)
					for range tt.each {
						from.send(p.Addr(), encryptedHeader(tt.size))
					}
				}
				time.Sleep(tt.after + 10*time.Millisecond)

				began := time.Now()
				if err := exchange(network.stranger(t), p.Addr()); err != nil || time.Since(began) > 2*time.Second {
					t.Errorf("the exchange ends after %v with %v", time.Since(began), err)
				}
			})
		})
	}
}

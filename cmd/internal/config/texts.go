package config

import (
	"fmt"
	"io/fs"
	"log/slog"
	"net/netip"
	"reflect"

	"muster/catalog/pkg/decode"
	"muster/consensus/certs"
)

// textReader parses the text of a key into the setting that to points to.
type textReader func(b *builder, key string, to any, text string) error

// textReaders has a parser for each type that files hold as a string.
var textReaders = map[reflect.Type]textReader{
	reflect.TypeFor[netip.Addr]():    readAddr,
	reflect.TypeFor[[]netip.Addr]():  readAddrs,
	reflect.TypeFor[Listeners]():     readListeners,
	reflect.TypeFor[Secret]():        readKey,
	reflect.TypeFor[certs.Version](): readVersion,
	reflect.TypeFor[fs.FileMode]():   readMode,
	reflect.TypeFor[netip.Prefix]():  readNetwork,
	reflect.TypeFor[slog.Level]():    readLevel,
}

// fileType returns the type that a setting has in files.
func fileType(t reflect.Type) reflect.Type {
	switch {
	case textReaders[t] != nil, t.Kind() == reflect.String:
		return reflect.TypeFor[string]()
	case t.Kind() == reflect.Slice && textReaders[t.Elem()] != nil:
		return reflect.TypeFor[[]string]()
	case t.Kind() == reflect.Pointer:
		return t.Elem()
	}
	return t
}

// decoders adapts textReaders for the decoder. The last file that sets a key wins, so parsing is deferred until all
// files are read. List elements are parsed at once.
func (b *builder) decoders() map[reflect.Type]decode.TextReader {
	out := map[reflect.Type]decode.TextReader{}
	for t, read := range textReaders {
		out[t] = func(key string, to any, text string) error {
			if key[len(key)-1] == ']' {
				return read(b, key, to, text)
			}
			b.pending[key] = pendingText{text, func() error { return read(b, key, to, text) }}
			return nil
		}
	}
	return out
}

// pendingText is the latest text of a key, and the function that parses it.
type pendingText struct {
	text string
	read func() error
}

func (b *builder) readTexts() {
	for _, key := range sortedKeys(b.pending) {
		b.readText(key)
	}
}

// readText parses the pending text of a key, at most once.
func (b *builder) readText(key string) {
	p := b.pending[key]
	if p.read == nil {
		return
	}
	if err := p.read(); err != nil {
		b.problem(key, "%v", err)
	}
	p.read = nil
	b.pending[key] = p
}

// readNetwork parses a CIDR prefix. A single address is a network of one address.
func readNetwork(_ *builder, _ string, to any, text string) error {
	network, err := netip.ParsePrefix(text)
	if a, addrErr := netip.ParseAddr(text); addrErr == nil && a.Zone() == "" {
		network, err = netip.PrefixFrom(a, a.BitLen()), nil
	}
	if err != nil {
		return fmt.Errorf("%q is not a network such as 10.0.0.0/8", text)
	}
	*to.(*netip.Prefix) = network
	return nil
}

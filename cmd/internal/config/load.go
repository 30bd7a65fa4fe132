package config

import (
	"cmp"
	"maps"
	"net/netip"
	"os"
	"slices"

	"muster/catalog/pkg/decode"
)

// LoadOptions say what a Config is made of, the later over the earlier.
type LoadOptions struct {
	Dev   bool           // begin with DevConfig instead of DefaultConfig
	Paths []string       // config files and directories; see below
	Texts []string       // more configuration, from the flag -hcl; over the files
	Flags map[string]any // settings that [Flags] give, by key; values are of [Flag.Type]

	Hostname  func() (string, error)       // nil: os.Hostname
	HostAddrs func() ([]netip.Addr, error) // addresses of the host's interfaces; nil: the system's
	Template  func(string) (string, error) // evaluates a go-sockaddr template; nil: over the host's interfaces
}

// Load reads config files, lays flags over them and returns the settings of an
// agent that can start. Of a directory the files *.json and *.hcl are read in the order of
// their names. The error lists everything that is wrong, a line each.
func Load(o LoadOptions) (Config, error) {
	if o.Hostname == nil {
		o.Hostname = os.Hostname
	}
	if o.HostAddrs == nil {
		o.HostAddrs = hostAddrs
	}
	if o.Template == nil {
		o.Template = evaluator(o.HostAddrs)
	}
	b := newBuilder(o)
	b.evaluate = o.Template
	b.findPrivate(o.HostAddrs)
	b.build()
	b.complete(o)
	b.portClashes()
	fatal, tolerated := b.sorted().Split()
	if err := fatal.Err(); err != nil {
		return Config{}, err
	}
	for _, p := range tolerated {
		b.warn(p.Error())
	}
	b.cfg.Warnings, b.cfg.Skipped = b.warnings, b.skipped
	return b.cfg, nil
}

// Validate checks config files as Load does, but for what flags may still add
// and what depends on the machine the agent will run on.
func Validate(paths []string) (warnings []string, problems decode.Problems) {
	b := newBuilder(LoadOptions{Paths: paths})
	b.flagsToCome = true
	b.build()
	b.portClashes()
	return b.warnings, b.sorted()
}

// builder makes a Config of what was read.
type builder struct {
	*reader
	evaluate    func(string) (string, error) // templates; nil: they are only parsed
	pending     map[string]pendingText       // by key; see decoders
	expect      int                          // bootstrap_expect as stated
	doors       []*door                      // those that are served
	cfg         Config
	others      *others
	flagsToCome bool // the agent may get flags that are not known here
	private     bool // all addresses of the machine are
}

func newBuilder(o LoadOptions) *builder {
	b := &builder{cfg: DefaultConfig(), pending: map[string]pendingText{}}
	if o.Dev {
		b.cfg = DevConfig()
	}
	keys := keysOf(&b.cfg)
	b.others = keys.Others
	b.reader = newReader(keys, b.decoders())
	for _, p := range o.Paths {
		b.path(p)
	}
	for _, text := range o.Texts {
		b.files = append(b.files, hclFlag)
		b.decode(hclFlag, []byte(text))
	}
	b.flags(o.Flags)
	return b
}

// sortedKeys returns a map's keys in order, so that problems come in the same order each time.
func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// build makes everything that files and flags determine.
func (b *builder) build() {
	b.settleDoors()
	b.readTexts()
	b.leasts()
	b.node()
	b.role()
	b.addresses()
	b.gossip()
	b.join()
	b.tls()
	b.autoEncrypt()
	b.raft()
	b.containers()
	b.snapshots()
	b.dns()
	b.http()
	b.signals()
	b.checks()
	b.external()
	b.consul()
	b.exec()
	b.registrations()
	b.watches()
	b.recordClashes()
	b.guards()
	b.acl()
	b.exposure()
	b.warnings = append(b.warnings, b.foreign.warnings()...)
}

// sorted returns the problems as the files go, those without a place last.
func (b *builder) sorted() decode.Problems {
	order := map[string]int{"": len(b.files)}
	for i, name := range b.files {
		order[name] = i
	}
	slices.SortStableFunc(b.problems, func(x, y decode.Problem) int {
		return cmp.Or(order[x.File]-order[y.File], x.Line-y.Line, x.Column-y.Column)
	})
	b.problems = once(b.problems)
	return b.problems
}

// once leaves out what follows from a mistake that was found when the text was read: a duration without a unit is also too
// short. If the agent cannot start with what follows, the mistake is no longer tolerated.
func once(sorted decode.Problems) decode.Problems {
	var out decode.Problems
	for _, p := range sorted {
		if n := len(out); n > 0 && out[n-1].Tolerated && p.Line > 0 && p.File == out[n-1].File && p.Line == out[n-1].Line && p.Column == out[n-1].Column {
			out[n-1].Tolerated = p.Tolerated
			continue
		}
		out = append(out, p)
	}
	return out
}

// problem adds a problem of the merged settings, unless the key's value could not be read: that has been told.
func (b *builder) problem(key, format string, args ...any) {
	if b.broken(key) {
		return
	}
	b.problems = append(b.problems, b.place(key, format, args...))
}

// problemOnce adds a problem that several settings may lead to, the first time.
func (b *builder) problemOnce(key, format string, args ...any) {
	if p := b.place(key, format, args...); !slices.Contains(b.problems, p) {
		b.problems = append(b.problems, p)
	}
}

func (b *builder) warn(text string) { b.warnings = append(b.warnings, text) }

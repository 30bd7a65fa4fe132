// Package stats names the figures that an agent reports about itself, which `muster info` prints.
//
// They travel as texts, by group and name, in the field Stats of /v1/agent/self. The agent writes them and the commands
// read them through the keys of this package, so the compiler checks both the name and the type.
//
// A released key keeps its name and its form. A command may meet an older agent, so it must expect that a key is missing.
package stats

import (
	"maps"
	"strconv"
	"strings"
	"time"
)

// Values has the figures of one agent, by group and name. A nil Values can be read.
type Values map[string]map[string]string

// Group is the name of a group.
type Group string

// Key names one figure, as "GROUP.NAME". Its type says which form the figure has.
type Key interface{ path() string }

type (
	// Text is the key of a free text.
	Text string
	// Flag is the key of "true" or "false".
	Flag string
	// Int is the key of a count or a level.
	Int string
	// Uint is the key of a number that may need 64 bits, such as an index or a size in bytes.
	Uint string
	// Duration is the key of a duration, such as "1m5s".
	Duration string
	// Time is the key of a time in UTC, in the form of RFC 3339.
	Time string
)

func (k Text) path() string     { return string(k) }
func (k Flag) path() string     { return string(k) }
func (k Int) path() string      { return string(k) }
func (k Uint) path() string     { return string(k) }
func (k Duration) path() string { return string(k) }
func (k Time) path() string     { return string(k) }

// List names the figures of a group whose names the agent chooses, as "GROUP.PREFIX". The prefix may be empty.
type List string

// Item returns the key of one figure in the list.
func (l List) Item(name string) Text { return Text(string(l) + name) }

// Name returns the name of a key within its group.
func Name(k Key) string {
	_, name := split(k.path())
	return name
}

// split ends the group at the first dot. A name may have more, as in an address.
func split(path string) (group, name string) {
	group, name, _ = strings.Cut(path, ".")
	return group, name
}

// Text returns a figure of any type as the agent has written it, or "" if it is missing.
func (v Values) Text(k Key) string {
	group, name := split(k.path())
	return v[group][name]
}

// Flag returns false if the figure is missing.
func (v Values) Flag(k Flag) bool { return v.Text(k) == "true" }

// Int returns 0 and false if the figure is missing or malformed.
func (v Values) Int(k Int) (n int, ok bool) {
	n, err := strconv.Atoi(v.Text(k))
	return n, err == nil
}

// Uint returns 0 and false if the figure is missing or malformed.
func (v Values) Uint(k Uint) (n uint64, ok bool) {
	n, err := strconv.ParseUint(v.Text(k), 10, 64)
	return n, err == nil
}

// Duration returns 0 and false if the figure is missing or malformed.
func (v Values) Duration(k Duration) (d time.Duration, ok bool) {
	d, err := time.ParseDuration(v.Text(k))
	return d, err == nil
}

// Time returns the zero time and false if the figure is missing or malformed.
func (v Values) Time(k Time) (t time.Time, ok bool) {
	t, err := time.Parse(time.RFC3339, v.Text(k))
	return t, err == nil
}

// List returns the figures of a list, by their names without the prefix.
func (v Values) List(l List) map[string]string {
	group, prefix := split(string(l))

	items := map[string]string{}
	for name, text := range v[group] {
		if item, is := strings.CutPrefix(name, prefix); is {
			items[item] = text
		}
	}

	return items
}

// Has reports whether the agent reports a group.
func (v Values) Has(g Group) bool { return v[string(g)] != nil }

// SetText sets a text, also an empty one.
func (v Values) SetText(k Text, text string) { v.set(k, text) }

// SetFlag sets a flag.
func (v Values) SetFlag(k Flag, is bool) { v.set(k, strconv.FormatBool(is)) }

// SetInt sets a number.
func (v Values) SetInt(k Int, n int) { v.set(k, strconv.Itoa(n)) }

// SetUint sets a number.
func (v Values) SetUint(k Uint, n uint64) { v.set(k, strconv.FormatUint(n, 10)) }

// SetDuration sets a duration. The caller rounds it.
func (v Values) SetDuration(k Duration, d time.Duration) { v.set(k, d.String()) }

// SetTime sets a time, to the second.
func (v Values) SetTime(k Time, t time.Time) { v.set(k, t.UTC().Format(time.RFC3339)) }

// SetList sets the items of a list. Without any, it adds no group.
func (v Values) SetList(l List, items map[string]string) {
	for name, text := range items {
		v.set(l.Item(name), text)
	}
}

// AddGroup adds a group with the given figures. It adds the group even if there are none.
func (v Values) AddGroup(g Group, figures map[string]string) { maps.Copy(v.group(string(g)), figures) }

// Delete removes figures. Their groups stay.
func (v Values) Delete(keys ...Key) {
	for _, k := range keys {
		group, name := split(k.path())
		delete(v[group], name)
	}
}

func (v Values) set(k Key, text string) {
	group, name := split(k.path())
	v.group(group)[name] = text
}

// group returns a group, and creates it if needed.
func (v Values) group(name string) map[string]string {
	if v[name] == nil {
		v[name] = map[string]string{}
	}
	return v[name]
}

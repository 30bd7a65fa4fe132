package docker

import (
	"strconv"
	"strings"
)

// labels holds the labels and environment variables that apply to one port. Keys are lower case, without SERVICE_.
type labels struct {
	values       map[string]string
	portSpecific map[string]bool // keys that were set for this port specifically
}

// labelsFor collects the settings for a container port. Labels override environment variables, and port-specific
// settings override general ones.
func labelsFor(c *Container, port string) labels {
	w := labels{values: map[string]string{}, portSpecific: map[string]bool{}}
	for _, ofPort := range []bool{false, true} {
		for _, v := range c.Config.Env {
			if name, value, ok := strings.Cut(v, "="); ok {
				w.add(name, value, port, ofPort)
			}
		}
		for name, value := range c.Config.Labels {
			w.add(name, value, port, ofPort)
		}
	}
	return w
}

func (w labels) add(name, value, port string, ofPort bool) {
	name, is := strings.CutPrefix(name, labelPrefix)
	if !is || name == "" {
		return
	}
	key := strings.ToLower(name)
	first, rest, more := strings.Cut(key, "_")
	if _, err := strconv.Atoi(first); err == nil && more {
		if !ofPort || first != port {
			return
		}
		key = rest
	} else if ofPort {
		return
	}
	w.values[key], w.portSpecific[key] = value, ofPort
}

// flag reports whether a setting is on. As in registrator, any value enables it, except that "0", "false" and "no" do
// not.
func (w labels) flag(key string) bool {
	switch strings.ToLower(w.values[key]) {
	case "", "0", "false", "no":
		return false
	}
	return true
}

// splitTags splits a list at commas. A backslash escapes a comma.
func splitTags(list string) []string {
	var out []string
	var tag strings.Builder
	end := func() {
		if tag.Len() > 0 {
			out = append(out, tag.String())
		}
		tag.Reset()
	}
	for i := 0; i < len(list); i++ {
		switch {
		case strings.HasPrefix(list[i:], `\,`):
			tag.WriteByte(',')
			i++
		case list[i] == ',':
			end()
		default:
			tag.WriteByte(list[i])
		}
	}
	end()
	return out
}

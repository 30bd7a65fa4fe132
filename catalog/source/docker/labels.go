package docker

import (
	"strconv"
	"strings"
)

// words are what labels and environment variables say of the service at one port, by the name in lower case and
// without SERVICE_.
type words struct {
	values map[string]string
	ofPort map[string]bool // said of this port alone
}

// wordsFor reads what is said of a port of the container. Labels win over environment variables, and what is said of the
// port wins over what is said of all.
func wordsFor(c *Container, port string) words {
	w := words{values: map[string]string{}, ofPort: map[string]bool{}}
	for _, ofPort := range []bool{false, true} {
		for _, v := range c.Config.Env {
			if name, value, ok := strings.Cut(v, "="); ok {
				w.take(name, value, port, ofPort)
			}
		}
		for name, value := range c.Config.Labels {
			w.take(name, value, port, ofPort)
		}
	}
	return w
}

func (w words) take(name, value, port string, ofPort bool) {
	name, is := strings.CutPrefix(name, variable)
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
	w.values[key], w.ofPort[key] = value, ofPort
}

// flag reports whether something is said. As with registrator every value counts as yes; "false" and "0" do not here.
func (w words) flag(key string) bool {
	switch strings.ToLower(w.values[key]) {
	case "", "0", "false", "no":
		return false
	}
	return true
}

// splitTags parts a list by its commas. A backslash before a comma makes it part of a tag.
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

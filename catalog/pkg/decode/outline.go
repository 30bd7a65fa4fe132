package decode

import "github.com/tailscale/hujson"

// KeysIn returns the folded paths of all keys in a config file, such as "acl" and "acl.enabled". Lists add nothing to a
// path, so one may occur several times. parses is false if the text has a syntax error.
func KeysIn(name string, data []byte, maxBytes int) (paths []string, parses bool) {
	in := input{name: name, data: data, maxBytes: maxBytes, file: true}
	_, root, problem := in.parse()
	if problem != nil || root == nil {
		return nil, problem == nil
	}

	var walk func(v *hujson.Value, at path)
	walk = func(v *hujson.Value, at path) {
		switch value := v.Value.(type) {
		case *hujson.Array:
			for i := range value.Elements {
				walk(&value.Elements[i], at)
			}
		case *hujson.Object:
			for i := range value.Members {
				member := &value.Members[i]
				below := at.key(member.Name.Value.(hujson.Literal).String())
				paths = append(paths, below.pattern)
				walk(&member.Value, below)
			}
		}
	}
	walk(root, path{})

	return paths, true
}

package model

import "strings"

// Rights are the rules of a token, under the default policy deny. A key is a resource with its name, such as
// "node_prefix:c", "service:web" or "operator". A value is read or deny.
type Rights map[string]string

// Management is the reader that may read everything.
const Management = "management"

// reads follows reference/acls.md: the rule for the exact name decides, otherwise the longest prefix. Nil reads everything.
func (r Rights) reads(resource, name string) bool {
	if r == nil {
		return true
	}
	if level, exists := r[strings.TrimSuffix(resource+":"+name, ":")]; exists {
		return level == "read"
	}
	for end := len(name); end >= 0; end-- {
		if level, exists := r[resource+"_prefix:"+name[:end]]; exists {
			return level == "read"
		}
	}
	return false
}

// Granted records that a reader's token has new rights. Nil deletes the token.
func (w *World) Granted(outcome Outcome, reader string, r *Rights) {
	entry(w.rights, reader).write(outcome, r)
}

// rightsOf returns the rights that a reader may have. mayBeGone is set if its token may not exist.
func (w *World) rightsOf(reader string) (all []Rights, mayBeGone bool) {
	if reader == Management {
		return []Rights{nil}, false
	}
	for _, r := range entry(w.rights, reader).possible(current) {
		if r == nil {
			mayBeGone = true
		} else {
			all = append(all, *r)
		}
	}
	return all, mayBeGone
}

// Access says whether a read of a resource may be allowed, and whether it may be refused. The empty resource needs only a
// token that exists.
func (w *World) Access(reader, resource, name string) (mayAllow, mayRefuse bool) {
	all, mayRefuse := w.rightsOf(reader)
	for _, r := range all {
		allowed := resource == "" || r.reads(resource, name)
		mayAllow, mayRefuse = mayAllow || allowed, mayRefuse || !allowed
	}
	return mayAllow, mayRefuse
}

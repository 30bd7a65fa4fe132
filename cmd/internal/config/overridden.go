package config

import (
	"fmt"
	"path/filepath"
	"reflect"
	"slices"

	"muster/catalog/pkg/decode"
)

// EnrolmentFile is the file in a config directory that `muster init` and `muster enroll` write.
const EnrolmentFile = "enrolment.json"

func (s *source) isEnrolment() bool { return filepath.Base(s.pos.File()) == EnrolmentFile }

// lastSetter returns the file or the flags whose value of a key counts, or nil.
func (r *reader) lastSetter(key string) *source {
	for _, s := range slices.Backward(r.sources) {
		if s.pos.Has(key) {
			return s
		}
	}
	return nil
}

// alone decodes a source again without the others, which have overwritten its values.
func (s *source) alone() *builder {
	b := newBuilder(LoadOptions{})
	b.decode(s.pos.File(), s.text)
	return b
}

// warnOverridden names each value of the user's that has no effect because of [EnrolmentFile].
//
// Later files override earlier ones without a word, because their author wants that. But the user has not written this
// file, and does not expect that domain.json loses against it while site.json wins.
func (b *builder) warnOverridden() {
	i := slices.IndexFunc(b.sources, (*source).isEnrolment)
	if i < 0 {
		return
	}
	enrolment := b.sources[i]
	written := enrolment.alone()

	for _, k := range allKeys() {
		if !enrolment.pos.Has(k.Name) || b.lastSetter(k.Name) != enrolment {
			continue
		}

		for _, s := range b.sources[:i] {
			if s.pos.Has(k.Name) && !s.invalid(k.Name) && replaces(written, s.alone(), k) {
				b.overridden(s, k.Name, enrolment)
			}
		}
	}
}

// replaces reports whether a later file's value of a key takes the place of another one in an earlier file.
func replaces(later, earlier *builder, k decode.Key) bool {
	if text, isText := later.pending[k.Name]; isText {
		return text.text != earlier.pending[k.Name].text
	}

	now := k.In(reflect.ValueOf(later.keys))
	before := k.In(reflect.ValueOf(earlier.keys))
	switch {
	case now.Kind() == reflect.Slice, now.Kind() == reflect.Map: // files add to these
		return false
	case k.Name == "domain", k.Name == "datacenter", k.Name == "node_name":
		return !sameName(now.String(), before.String())
	case k.Name == "data_dir":
		return filepath.Clean(now.String()) != filepath.Clean(before.String())
	}
	return !reflect.DeepEqual(now.Interface(), before.Interface())
}

// overridden warns about one value. It quotes neither that nor the one that wins, because both may be secrets.
func (b *builder) overridden(s *source, key string, by *source) {
	advice := "Remove it here"
	switch key {
	case "domain":
		advice = "An enrolled host keeps its domain: write alt_domain instead, to answer in both"
	case "ui", "bind_addr", "advertise_addr", "rejoin_after_leave": // the other keys identify or secure the host
		advice = "Remove it here, or move it to a file that is read later, such as site.json"
	}

	message := fmt.Sprintf("has no effect, because %s is read later and sets another value. %s", location(by.problem(key, "")), advice)
	warning := s.problem(key, message).Error()
	b.warn(warning)
	b.cfg.Overridden = append(b.cfg.Overridden, warning)
}

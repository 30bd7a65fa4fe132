package enroll

import "errors"

// temporary is a failure that may end without a person's help.
type temporary struct{ error }

func (t temporary) Unwrap() error { return t.error }

// Temporary marks an error for [IsTemporary], and keeps its text.
func Temporary(err error) error { return temporary{err} }

// IsTemporary reports whether waiting can cure a failed enrolment: a server is not up, the cluster has no leader, or a
// clock is not set yet. One such server is enough, even if another address now belongs to another cluster.
//
// The leader's refusal is final. To repeat it would also use up the attempts of all hosts behind the same address.
func IsTemporary(err error) bool {
	_, is := errors.AsType[temporary](err)
	return is
}

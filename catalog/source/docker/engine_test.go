package docker

import "testing"

// One client meets each engine in turn, as after upgrades.
func TestVersionThatBothKnow(t *testing.T) {
	e := newEngine(t)
	client := NewEngine(e.socket)
	defer client.Close()
	for i, c := range []struct{ oldest, newest, want string }{
		{"1.12", "1.41", "/v1.41"},
		{"1.44", "1.60", "/v1.52"},
		{"1.55", "1.70", "/v1.55"},
	} {
		e.mu.Lock()
		e.oldest, e.newest, e.agreed = c.oldest, c.newest, c.want
		e.mu.Unlock()
		_, _, err := client.List(t.Context())
		if i > 0 { // the first request had the former version
			_, _, err = client.List(t.Context())
		}
		if err != nil {
			t.Errorf("%s to %s: %v", c.oldest, c.newest, err)
		}
	}
}

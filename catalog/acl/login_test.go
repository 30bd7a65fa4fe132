package acl

import (
	"fmt"
	"slices"
	"testing"
	"time"
	"uuid"
)

// logIn returns the tables after a login of a workload with a method.
func logIn(t Tables, m *AuthMethod, workload string) (Tables, *Token, error) {
	login := Login{Method: m, Workload: workload, Rules: []*BindingRule{{BindType: BindService, BindName: "web"}}}
	token, err := t.LoginToken(login, Fresh{ID: uuid.New().String(), Secret: uuid.New().String(), Now: time.Now()})
	if err == nil {
		t, err = t.Apply(1, Change{SetToken: token})
	}
	return t, token, err
}

func TestLoginsAreCountedThroughUpdatesAndRestores(t *testing.T) {
	m := &AuthMethod{Name: "Jobs", MaxTokens: 4, Config: &JWTConfig{}}
	tables, token, err := logIn(New(), m, "web")
	if err == nil {
		tables, err = tables.Apply(2, Change{SetToken: &Token{AccessorID: token.AccessorID}, Update: true})
	}
	if err != nil {
		t.Fatal(err)
	}
	for name, tables := range map[string]Tables{"updated": tables, "restored": Load(1, slices.Collect(tables.TokenRows()), nil, nil)} {
		if _, _, err := logIn(tables, m, "web"); CodeOf(err) != Full {
			t.Errorf("%s: a login over the workload's share: %v", name, err)
		}
		if tables, err := tables.Apply(3, Change{DeleteToken: token.AccessorID}); err != nil || tables.logins.Len() != 0 {
			t.Errorf("%s: %d counts are left after the logout: %v", name, tables.logins.Len(), err)
		}
	}
}

func BenchmarkLogin(b *testing.B) {
	for _, n := range []int{100, DefaultMaxTokens - 1} {
		tables, m := New(), &AuthMethod{Name: "jobs", Config: &JWTConfig{}}
		for i := range n {
			tables, _, _ = logIn(tables, m, fmt.Sprint(i%100))
		}
		b.Run(fmt.Sprint(n, " tokens"), func(b *testing.B) {
			for b.Loop() {
				if _, _, err := logIn(tables, m, "0"); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

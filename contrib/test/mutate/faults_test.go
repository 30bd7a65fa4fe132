package main

import (
	"slices"
	"testing"
)

const original = `package p

func f(a, b int) (n int) {
	m := a
	if a > 0 && !(b < 0) {
		n += m
	}
	mu.Lock()
	if err != nil {
		log.Warn("x")
	}
	return n
}
`

const faulty = `package p; import "muster/contrib/test/mutate/planted"

func f(a, b int) (n int) {
	m := a
	if ((((a > 0) && !planted.Fault(0))) || planted.Fault(1)) && ((((!(b < 0)) && !planted.Fault(2))) || planted.Fault(3)) {
		if !planted.Fault(4) { n += m }
	}
	mu.Lock()
	if err != nil {
		log.Warn("x")
	}
	return n
}
`

func TestPlant(t *testing.T) {
	faults, err := findFaults("p.go", []byte(original))
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, f := range faults {
		got = append(got, f.String())
	}
	want := []string{
		"p.go:5: `a > 0` is never true", "p.go:5: `a > 0` is always true",
		"p.go:5: `!(b < 0)` is never true", "p.go:5: `!(b < 0)` is always true",
		"p.go:6: `n += m` is skipped",
	}
	if !slices.Equal(got, want) {
		t.Errorf("faults %q, want %q", got, want)
	}
	if got := string(plant("p.go", []byte(original), faults)); got != faulty {
		t.Errorf("planted:\n%s\nwant:\n%s", got, faulty)
	}
}

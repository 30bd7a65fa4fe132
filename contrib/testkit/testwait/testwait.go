// Package testwait lets tests wait for a condition. It works with real time and with testing/synctest.
package testwait

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"
)

// Timeout only ends a test that would hang. It is long enough for a busy machine and asserts nothing about speed.
const Timeout = time.Minute

// Context returns a context that ends with the test, or after Timeout.
func Context(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), Timeout)
	t.Cleanup(cancel)
	return ctx
}

// NoError polls check until it returns nil. After Timeout it fails the test with the last error.
func NoError(t testing.TB, what string, check func() error) {
	t.Helper()
	deadline := time.Now().Add(Timeout)
	for pause := time.Millisecond; ; pause = min(2*pause, 10*time.Millisecond) {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s: %v", what, err)
		}
		time.Sleep(pause)
	}
}

// Until polls ok until it returns true.
func Until(t testing.TB, what string, ok func() bool) {
	t.Helper()
	NoError(t, what, func() error {
		if !ok() {
			return errors.New("the condition is still false")
		}
		return nil
	})
}

// Equal polls get until it returns want.
func Equal[T comparable](t testing.TB, what string, want T, get func() T) {
	t.Helper()
	NoError(t, what, func() error {
		if got := get(); got != want {
			return fmt.Errorf("got %#v, want %#v", got, want)
		}
		return nil
	})
}

// Receive returns the next value from ch. After Timeout it fails the test.
func Receive[T any](t testing.TB, what string, ch <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-ch:
	case <-time.After(Timeout):
		t.Fatalf("timed out waiting for %s", what)
	}
	return value
}

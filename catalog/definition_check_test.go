package catalog

import (
	"reflect"
	"slices"
	"strings"
	"testing"
)

// keysOfAnyKind are the keys that no entry of kindSpecs lists, so that any check may have them.
const keysOfAnyKind = `- id name service_id notes token status interval timeout output_max_size observers pid pid_file
	success_before_passing failures_before_warning failures_before_critical flap_limit flap_window deregister_critical_service_after
	method header body follow_redirects disable_redirects tcp_use_tls grpc_use_tls tls_server_name tls_skip_verify tls_key_file`

// withKey returns a definition in which one key has a value.
func withKey(t *testing.T, key string) *CheckDefinition {
	t.Helper()
	i := slices.Index(checkKeys, key)
	if i < 0 {
		t.Fatalf("CheckDefinition has no key %s", key)
	}
	d := new(CheckDefinition)
	switch f := reflect.ValueOf(d).Elem().Field(i); f.Kind() {
	case reflect.String:
		f.SetString("x")
	case reflect.Bool:
		f.SetBool(true)
	case reflect.Slice:
		f.Set(reflect.MakeSlice(f.Type(), 1, 1))
	case reflect.Pointer:
		f.Set(reflect.New(f.Type().Elem()))
	default:
		f.SetInt(1)
	}
	return d
}

func TestEveryKeyBelongsToAKind(t *testing.T) {
	for _, key := range checkKeys {
		listed := slices.ContainsFunc(kindSpecs, func(s kindSpec) bool { return slices.Contains(s.keys, key) || s.accepts(key) })
		if listed == slices.Contains(strings.Fields(keysOfAnyKind), key) {
			t.Errorf("the key %s must be either in kindSpecs or in keysOfAnyKind", key)
		}
	}
}

func TestEveryKindIsComplete(t *testing.T) {
	for i, s := range kindSpecs {
		if s.kind.spec() != &kindSpecs[i] || len(s.keys) == 0 {
			t.Errorf("%s is listed twice, or has no key", s.kind)
		}
		for _, key := range s.keys {
			if got := withKey(t, key).Kind(); got != s.kind {
				t.Errorf("the key %s selects %q, want %s", key, got, s.kind)
			}
		}
		for _, key := range slices.Concat(s.options, connectionOptions) {
			if got := withKey(t, key).Kind(); got != KindNone {
				t.Errorf("the option %s selects %s", key, got)
			}
		}
		mayHold := s.connects && !s.kind.IsDatabase()
		if mayHold && s.address == nil && s.kind != KindHTTP { // package probes finds the address in a URL
			t.Errorf("%s has no address to hold a connection to", s.kind)
		}
	}
}

func TestObservedChecksNeedAHost(t *testing.T) {
	for _, c := range []struct {
		def  CheckDefinition
		want int // problems
	}{
		{CheckDefinition{TCP: ":80"}, 1},
		{CheckDefinition{UDP: ":53"}, 1},
		{CheckDefinition{GRPC: ":80/web"}, 1},
		{CheckDefinition{DNS: ":53"}, 1},
		{CheckDefinition{GRPC: "a:80/web"}, 0},
		{CheckDefinition{ICMP: "::2"}, 0},
		{CheckDefinition{TCP: "a:80", Args: []string{}}, 0},
		{CheckDefinition{TCP: "a:80", Args: []string{"true"}}, 1},
	} {
		if got := c.def.ValidateObserved(); len(got) != c.want {
			t.Errorf("%v: %v, want %d problems", c.def.setKeys(), got, c.want)
		}
	}
}

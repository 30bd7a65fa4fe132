package config

import (
	"strings"
	"testing"
)

// validateText checks one config file as Validate does.
func validateText(text string) *builder {
	b := newBuilder(LoadOptions{})
	b.validateOnly = true
	b.decode("f", []byte(text))
	b.build()
	b.portClashes()
	return b
}

func TestEmptyFormerKeysWarnAndChangeNothing(t *testing.T) {
	defaults := validateText(`{}`).cfg
	for name, successor := range formerKeys {
		if strings.HasPrefix(name, "check.") || strings.HasPrefix(name, "watch.") {
			continue // they need a definition around them
		}
		for _, value := range []any{nil, false, 0, "", []int{}, map[string]int{}} {
			text := string(fileWith(t, name, value))
			b := validateText(text)
			if len(b.problems) > 0 || len(b.warnings) != 1 || !strings.Contains(b.warnings[0], "is "+successor.Key+" now") {
				t.Errorf("%s: problems %v, warnings %q", text, b.problems, b.warnings)
			}
			if changed := differences(b.cfg, defaults); len(changed) > 0 {
				t.Errorf("%s changes %v", text, changed)
			}
		}
	}
}

func TestEmptyValuesNeverWeakenACLs(t *testing.T) {
	const secure = `{"acl": {"enabled": true, "default_policy": "deny", "enable_key_list_policy": true}}`
	want, _ := built([]byte(secure))

	for _, ignored := range []string{`{"acl_default_policy": ""}`, `{"acl_enable_key_list_policy": false}`} {
		if got, problems := built([]byte(secure), []byte(ignored)); len(problems) > 0 || got.ACL != want.ACL {
			t.Errorf("%s: %+v, problems %v", ignored, got.ACL, problems)
		}
	}

	for _, refused := range []string{
		`{"acl": {"enabled": ""}}`, `{"acl": {"enabled": 0}}`, `{"acl": {"tokens": ""}}`,
		`{"acl": {"default_policy": false}}`, `{"acl": {"default_policy": ""}}`,
	} {
		if _, problems := built([]byte(secure), []byte(refused)); len(problems) == 0 {
			t.Errorf("%s is accepted", refused)
		}
	}
}

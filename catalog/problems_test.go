package catalog

import (
	"strings"
	"testing"
)

func TestAnErrorListsOnlyTheFirstProblems(t *testing.T) {
	def := ServiceDefinition{Name: "web", Checks: make([]CheckDefinition, maxListedProblems+7)}

	text := def.Validate().Err().Error()
	if strings.Count(text, "checks[") != maxListedProblems || !strings.HasSuffix(text, "; and 7 more") {
		t.Errorf("the error is %q", text)
	}
}

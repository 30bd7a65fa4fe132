package catalog

import "testing"

func TestInvalidGuards(t *testing.T) {
	for field, g := range map[string]Guard{
		"when_all_critical": {WhenAllCritical: "some"},
		"brake_percent":     {BrakePercent: 100},
		"brake_window":      {BrakeWindow: -1},
		"slow_start":        {SlowStart: minSlowStart - 1},
	} {
		if p := g.Validate(); len(p) != 1 || p[0].Field != field {
			t.Errorf("%+v: %v", g, p)
		}
		d := ServiceDefinition{Name: "web", Guard: &g}
		if p := d.Validate(); len(p) != 1 || p[0].Field != "guard."+field {
			t.Errorf("in a definition: %v", p)
		}
	}
	if p := (&Guard{AnswerAll, 50, maxBrakeWindow, minSlowStart}).Validate(); p != nil {
		t.Error(p)
	}
}

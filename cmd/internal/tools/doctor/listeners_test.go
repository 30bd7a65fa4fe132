package doctor

import (
	"errors"
	"testing"

	"muster/catalog/stats"
)

func TestEvaluateListeners(t *testing.T) {
	const what = "dns 172.17.0.1:53"

	for code, want := range map[stats.Code]Finding{
		stats.AddressAbsent: {Level: Warn, Text: "the agent waits for dns 172.17.0.1:53: the cause"},
		stats.KeptOut:       {Level: Fail, Text: "at dns 172.17.0.1:53, the cause"},
		stats.Other:         {Level: Fail, Text: "the agent cannot listen on dns 172.17.0.1:53: the cause"},
		"of_a_newer_agent":  {Level: Fail, Text: "the agent cannot listen on dns 172.17.0.1:53: the cause"},
	} {
		info := stats.Values{}
		info.SetProblem(stats.NotListeningOn(what), errors.New("the cause"), code)

		got := evaluateListeners(info)
		if len(got) != 1 || got[0].Level != want.Level || got[0].Text != want.Text {
			t.Errorf("%s: got %v, want %v", code, got, want)
		}
	}
}

package doctor

import (
	"testing"

	"muster/catalog/pkg/sockets"
	"muster/cmd/internal/bridges"
)

func TestEvaluateListeners(t *testing.T) {
	keptOut := bridges.ErrKeptOut.Error() + ", because the bridge docker0 has the port tap0"

	for why, want := range map[string]Finding{
		sockets.ErrAbsent.Error(): {Level: Warn, Text: "the agent waits for dns 172.17.0.1:53: the host does not have this address"},
		keptOut:                   {Level: Fail, Text: "at dns 172.17.0.1:53, " + keptOut},
		"address already in use":  {Level: Fail, Text: "the agent cannot listen on dns 172.17.0.1:53: address already in use"},
	} {
		got := evaluateListeners(map[string]string{"dns 172.17.0.1:53": why})
		if len(got) != 1 || got[0].Level != want.Level || got[0].Text != want.Text {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}

package adoption

import (
	"strings"
	"testing"
)

func TestMusterGetsTheListenersThatConsulHad(t *testing.T) {
	const spareHTTPS, noHTTPS = 8511, -1

	for _, c := range []struct {
		name        string
		consul      ConsulPorts
		musterHTTPS int
		want        string
	}{
		{"the defaults", ConsulPorts{8600, 8500, -1}, noHTTPS, `{"dns":8600,"http":8500}`},
		{"other ports", ConsulPorts{53, 80, 443}, spareHTTPS, `{"dns":53,"http":80,"https":443}`},
		{"only HTTPS", ConsulPorts{8600, -1, 8501}, spareHTTPS, `{"dns":8600,"http":-1,"https":8501}`},
		{"muster has no certificate", ConsulPorts{8600, 8500, 8501}, noHTTPS, `{"dns":8600,"http":8500}`},
		{"no DNS", ConsulPorts{-1, 8500, -1}, noHTTPS, `{"http":8500}`},
	} {
		cfg := onSparePorts(t, "")
		cfg.Ports.HTTPS = c.musterHTTPS

		got := string(TakeOverSettings(c.consul, cfg, "/copy"))

		if want := `{"adopt_consul":"/copy","ports":` + c.want + "}"; strings.TrimSpace(got) != want {
			t.Errorf("%s: got %s, want %s", c.name, got, want)
		}
	}
}

func TestAHostWithOnlyHTTPSMustKeepItsAPI(t *testing.T) {
	consul := &consulSettings{ConsulPorts: ConsulPorts{8600, -1, 8501}, HTTPSAddrs: []string{"tcp://127.0.0.1:8501"}}
	var r Rehearsal

	r.takeOverPorts(onSparePorts(t, ""), consul)

	if len(r.Losses) != 1 || r.Settings != nil {
		t.Errorf("got the losses %v and the settings %s, want one loss and no settings", r.Losses, r.Settings)
	}
}

package admission

import (
	"io"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
)

func TestASlowSenderYieldsOnlyToOthers(t *testing.T) {
	const size, timeout = 1000, 10 * time.Second // so 100 bytes a second are enough

	for _, tt := range []struct {
		name      string
		perSecond int
		patience  time.Duration // of a rival who wants the room; negative: there is none
		want      catalog.Code
	}{
		{"slow and alone", 10, -1, ""},
		{"slow while another waits", 10, time.Minute, catalog.Busy},
		{"idle while another waits", 0, time.Minute, catalog.Busy},
		{"slow while another is turned away", 10, 0, catalog.Busy},
		{"fast enough while another waits", 200, time.Minute, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := &Gate{Size: size}
				leave, _ := g.Enter(t.Context(), greedy, size, 0)
				defer leave()

				from, to := io.Pipe()
				arrival := g.Receive(from, size, timeout, func() { to.CloseWithError(os.ErrDeadlineExceeded) })
				defer arrival.Stop()

				go func() {
					defer to.Close()
					for range 5 {
						time.Sleep(900 * time.Millisecond)
						_, _ = to.Write(make([]byte, tt.perSecond))
					}
				}()
				if tt.patience >= 0 {
					go g.Enter(t.Context(), modest, size, tt.patience)
				}

				if _, err := io.ReadAll(arrival); catalog.CodeOf(err) != tt.want {
					t.Errorf("the read ends with %v, want the code %q", err, tt.want)
				}
				time.Sleep(timeout)
			})
		})
	}
}

//go:build !windows

package logging

import (
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"muster/contrib/testkit/testhost"
)

func TestSyslogGetsFacilityAndPriority(t *testing.T) {
	socket := filepath.Join(testhost.SocketDir(t), "s")
	daemon, err := net.ListenPacket("unixgram", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer daemon.Close()
	w, err := openSyslog(socket, "local1", "consul")
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	log := slog.New(newJournalHandler(byLine{w}, slog.LevelDebug, false))
	for level, want := range map[slog.Level]string{slog.LevelError: "<139>", slog.LevelWarn: "<140>", slog.LevelInfo: "<142>", slog.LevelDebug: "<143>"} {
		log.Log(t.Context(), level, "a > b")
		packet := make([]byte, 1024)
		n, _, err := daemon.ReadFrom(packet)
		if got := string(packet[:n]); err != nil || !strings.HasPrefix(got, want) || !strings.Contains(got, " consul[") || !strings.HasSuffix(got, " a > b\n") {
			t.Errorf("%v: %q, %v; want %s", level, got, err, want)
		}
	}
}

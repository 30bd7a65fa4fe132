package watches

import (
	"log/slog"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"muster/cmd/internal/config"
)

func TestBackgroundProcessOutlivesHandler(t *testing.T) {
	argv := []string{"/bin/sh", "-c", "sleep 600 & echo $!"}
	h := newHandler(config.Watch{Args: argv}, slog.New(slog.DiscardHandler))
	defer h.close()
	output, err := h.script(t.Context(), "1", nil)
	if err != nil {
		t.Fatal(err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(output))
	if err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		t.Errorf("the background process is gone: %v", err)
	}
}

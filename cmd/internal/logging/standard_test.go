package logging

import (
	"bytes"
	"log"
	"os"
	"strings"
	"testing"
)

func TestStandardLog(t *testing.T) {
	defer ResetStandard()

	var out bytes.Buffer
	New(&out, Options{JSON: true}).TakeStandard()
	log.Print("a library says")

	if want := `"msg":"a library says","component":"library"`; !strings.Contains(out.String(), want) {
		t.Errorf("the log has %q, want %s", &out, want)
	}

	ResetStandard()
	if log.Writer() != os.Stderr || log.Flags() != log.LstdFlags {
		t.Errorf("after a reset, the standard log writes to a %T with the flags %d", log.Writer(), log.Flags())
	}
}

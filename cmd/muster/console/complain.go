package console

import (
	"fmt"
	"strings"

	"github.com/coreos/go-systemd/v22/journal"

	"muster/cmd/internal/terminal"
)

// printError prints the error that ends a command.
func (con *Console) printError(format string, args ...any) {
	text := terminal.WithoutControls(fmt.Sprintf("Error: "+format, args...))
	if ToJournal() {
		text = "<3>" + strings.ReplaceAll(text, "\n", "\n<3>") // journald's error priority; the default is info
	}
	fmt.Fprintln(con.Stderr, text)
}

// ToJournal reports whether journald reads the standard error of this process.
func ToJournal() bool {
	yes, err := journal.StderrIsJournalStream()
	return err == nil && yes // on error, JOURNAL_STREAM was not set by journald
}

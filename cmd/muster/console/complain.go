package console

import (
	"fmt"
	"strings"

	"github.com/coreos/go-systemd/v22/journal"

	"muster/cmd/internal/terminal"
)

// complain writes the error that ends a command.
func (con *Console) complain(format string, args ...any) {
	text := terminal.WithoutControls(fmt.Sprintf("Error: "+format, args...))
	if ToJournal() {
		text = "<3>" + strings.ReplaceAll(text, "\n", "\n<3>") // the priority of errors; without one it is information
	}
	fmt.Fprintln(con.Stderr, text)
}

// ToJournal reports whether journald reads the standard error of this process.
func ToJournal() bool {
	yes, err := journal.StderrIsJournalStream()
	return err == nil && yes // with an error, JOURNAL_STREAM is not journald's
}

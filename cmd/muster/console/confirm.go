package console

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/urfave/cli/v2"
	"golang.org/x/term"
)

var errDeclined = errors.New("nothing was changed")

// YesFlag returns -yes, for commands that call Confirm.
func YesFlag() cli.Flag { return SwitchFlag("yes", "do not ask for confirmation") }

// Confirm prints what is about to happen and asks the user whether to continue. It does not ask with -yes, or without a
// terminal.
func (con *Console) Confirm(c *cli.Context, what string) error {
	if c.Bool("yes") || !isTerminal(con.Stdin) || !isTerminal(con.Stdout) {
		return nil
	}
	fmt.Fprintf(con.Stdout, "%s\nGo on? [y/N] ", what)
	answer, err := bufio.NewReader(con.Stdin).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("read the answer: %w", err)
	}
	switch strings.ToLower(strings.TrimSpace(answer)) {
	case "y", "yes":
		return nil
	}
	return errDeclined
}

func isTerminal(stream any) bool {
	if sticky, is := stream.(*stickyErrWriter); is {
		stream = sticky.w
	}
	f, is := stream.(*os.File)
	return is && term.IsTerminal(int(f.Fd()))
}

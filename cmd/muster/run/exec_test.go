package run

import (
	"testing"

	"muster/cmd/muster/console/consoletest"
)

func TestExecCommandLine(t *testing.T) {
	for _, e := range []consoletest.Example{
		{Args: "exec", Code: 2, Stderr: "COMMAND is missing"},
		{Args: "exec -tag a true", Code: 2, Stderr: "-tag needs -service"},
		{Args: "exec -wait 0s true", Code: 2, Stderr: "-wait and -timeout must be more than 0"},
		{Args: "exec -prefix / true", Code: 2, Stderr: "-prefix is empty"},
		{Args: "exec - x", Code: 2, Stderr: `unexpected argument "x" after -`},
		{Args: "exec -", Code: 1, Stderr: "the script is empty"},
	} {
		e.Check(t, program)
	}
}

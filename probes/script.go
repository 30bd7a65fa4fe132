package probes

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"muster/catalog"
	"muster/probes/child"
)

// script probes one check by running a program without a shell.
type script struct {
	log    *slog.Logger
	warned bool // about processes left in the background
}

func runScript(ctx context.Context, c *check) {
	s := &script{log: c.log}
	periodic(30*time.Second, stateless(s.probe))(ctx, c)
}

// probe runs the program. Exit status 0 is passing, 1 is a warning, and anything else is critical. The whole process
// group is killed on timeout and after the program exits, because background processes would pile up.
func (s *script) probe(ctx context.Context, def *catalog.CheckDefinition) Result {
	output := &child.Tail{Keep: outputLimit(def)}
	end, err := child.Run(ctx, child.Command{Args: def.Args, Stdout: output, Stderr: output})
	if err == nil && end.Killed != "" && !s.warned {
		s.warned = true
		s.log.Warn("the script leaves processes in the background, they are killed after every run", "processes", end.Killed)
	}
	if err != nil && ctx.Err() == nil {
		return errorResult(ctx, fmt.Sprintf("script %q", def.Args[0]), err)
	}
	return scriptResult(err, end, output.String())
}

// scriptResult evaluates a script's exit and output. killed is the reason it was killed, or nil.
func scriptResult(killed error, end child.Exit, output string) Result {
	switch {
	case killed != nil && !end.Success(): // a script that succeeds just as it times out passes
		return Result{Status: catalog.Critical, Output: fmt.Sprintf("killed: %v. Output: %s", killed, output), Unanswered: true}
	case end.Code() == 0:
		return Result{Status: catalog.Passing, Output: output}
	case end.Signal() != 0, output == "":
		output = fmt.Sprintf("%v. Output: %s", end, output) // the output alone does not explain the failure
	}
	if end.Code() == 1 {
		return Result{Status: catalog.Warning, Output: output}
	}
	return Result{Status: catalog.Critical, Output: output}
}

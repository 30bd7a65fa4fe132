//go:build !linux

package child

import "os/exec"

// launch is a program that is started directly. Only on Linux can that freeze this whole process.
type launch struct{ *exec.Cmd }

func newLaunch(args, env []string) (*launch, error) { return &launch{directCommand(args, env)}, nil }

func (*launch) awaitProgram() error { return nil }

func (*launch) close() {}

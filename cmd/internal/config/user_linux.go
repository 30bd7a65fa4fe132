package config

import (
	"errors"
	"io/fs"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// owner is the user and the group of a file.
type owner struct{ uid, gid uint32 }

func ownerOf(info fs.FileInfo) owner {
	st := info.Sys().(*syscall.Stat_t)
	return owner{st.Uid, st.Gid}
}

// impersonate runs f with the account's access to files. These system calls change only their own thread, which ends
// with the goroutine.
func (a account) impersonate(f func()) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread()
		err := errors.Join(unix.Setgroups(a.groups), unix.Setfsgid(int(a.gid)), unix.Setfsuid(int(a.uid)))
		if err == nil {
			f()
		}
		done <- err
	}()
	return <-done
}

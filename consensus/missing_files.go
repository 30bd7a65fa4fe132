package consensus

import "sync/atomic"

// missingFiles notices when somebody deletes the files of a running server, for example with a job that cleans up a disk.
// The server goes on acknowledging writes, because its files are open, and nothing else would fail before its next start.
type missingFiles struct {
	suspect string                 // the file that was missing at the last look
	path    atomic.Pointer[string] // the file that was missing at the last two looks, or nil
}

// lookForMissingFiles may hang with the disk. Only one goroutine may call it.
func (r *Replica) lookForMissingFiles() {
	if r.paused() != nil { // the log is closed, and reopening it replaces a file
		return
	}

	m := &r.missing
	path := r.store.Backend().MissingFile()
	confirmed := path != "" && path == m.suspect
	m.suspect = path

	if !confirmed {
		m.path.Store(nil)
		return
	}
	if m.path.Swap(&path) == nil {
		r.log.Error("a file of this server was deleted or replaced, so a restart may lose its data: "+
			"run `muster snapshot save FILE` now, and then `muster doctor` here", "file", path)
	}
}

// Package fdstore uses systemd's store of file descriptors; see FileDescriptorStoreMax= in systemd.service(5). systemd
// passes stored files to the next process of the service, and closes them when the service is stopped.
package fdstore

import "os"

// Store holds the files of one name.
type Store struct {
	Socket string // the value of NOTIFY_SOCKET; if it is empty, the methods do nothing
	Name   string // the next process gets the files under this name
}

// Add gives systemd copies of the files.
func (s Store) Add(files []*os.File) error {
	if s.Socket == "" || len(files) == 0 {
		return nil
	}
	// Without FDPOLL=0, systemd would watch each socket, and the kernel would check that for every packet.
	return send(s.Socket, "FDSTORE=1\nFDPOLL=0\nFDNAME="+s.Name, files)
}

// Clear makes systemd close its copies. It does not wait for that.
func (s Store) Clear() error {
	if s.Socket == "" {
		return nil
	}
	return send(s.Socket, "FDSTOREREMOVE=1\nFDNAME="+s.Name, nil)
}

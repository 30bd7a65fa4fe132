package logging

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/DeRuina/timberjack"
)

// logFile is the open log file, which rotates itself.
type logFile struct {
	*timberjack.Logger
	seen fs.FileInfo
}

func openFile(cfg CopyConfig) (io.WriteCloser, error) {
	name := cfg.File
	switch info, err := os.Stat(name); {
	case strings.HasSuffix(name, "/"), err == nil && info.IsDir():
		name = filepath.Join(name, "consul.log") // collectors look for this name
	case err == nil && !info.Mode().IsRegular(): // a rotation would rename a device such as /dev/stdout
		return nil, errors.New(name + " is not a regular file")
	case filepath.Ext(name) == "":
		name += ".log"
	}
	// The library uses O_APPEND only for a file that exists. Without it, a truncated file would start with NUL bytes.
	f, err := openRotating(name, cfg)
	if err == nil {
		err = f.Close()
	}
	if err == nil {
		f, err = openRotating(name, cfg)
	}
	if err != nil {
		return nil, err
	}
	info, err := os.Stat(name)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &logFile{f, info}, nil
}

func openRotating(name string, cfg CopyConfig) (*timberjack.Logger, error) {
	const mib = 1 << 20
	f := &timberjack.Logger{
		Filename: name, MaxSize: math.MaxInt32, RotationInterval: cmp.Or(cfg.RotateDuration, 24*time.Hour), MaxBackups: cfg.RotateMaxFiles,
	}
	if cfg.RotateBytes > 0 {
		f.MaxSize = (cfg.RotateBytes-1)/mib + 1
	}
	if cfg.RotateMaxFiles < 0 {
		f.MaxBackups = 1
	}
	if _, err := f.Write(nil); err != nil { // the library opens the file at its first write
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// rotated reports whether the file was renamed, removed or truncated, by the library or by another program.
func (f *logFile) rotated() bool {
	now, err := os.Stat(f.Filename)
	if err != nil || !os.SameFile(now, f.seen) || now.Size() < f.seen.Size() {
		return true
	}
	f.seen = now
	return false
}

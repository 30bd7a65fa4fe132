//go:build !unix

package enroll

import "os"

// restOfPaste finds nothing, because this system cannot wait for a terminal with a time limit in the same way.
func restOfPaste(*os.File) ([]byte, error) { return nil, nil }

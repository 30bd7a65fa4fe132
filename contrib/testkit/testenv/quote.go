package testenv

import "strings"

// Quote returns a path as one word for the shell. The user's directory for temporary files may have any name.
func Quote(path string) string { return "'" + strings.ReplaceAll(path, "'", `'\''`) + "'" }

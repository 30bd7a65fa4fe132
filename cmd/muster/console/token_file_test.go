package console

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestTokenFilesOfEditors(t *testing.T) {
	for _, tt := range []struct{ name, text, mistake string }{
		{"one line", "s3cret\n", ""},
		{"a byte order mark and CRLF", "\ufeffs3cret\r\n", ""},
		{"UTF-16", "\xff\xfes\x003\x00", "is UTF-16 text; save it as UTF-8"},
		{"nothing but the mark", "\ufeff", "does not hold one line with a token"},
	} {
		file := filepath.Join(t.TempDir(), "token")
		if err := os.WriteFile(file, []byte(tt.text), 0o600); err != nil {
			t.Fatal(err)
		}

		token, err := readToken(file, "-token-file")
		if tt.mistake == "" && (err != nil || token != "s3cret") {
			t.Errorf("%s: got %q and the error %v, want the token", tt.name, token, err)
		}
		if tt.mistake != "" && (err == nil || !strings.Contains(err.Error(), tt.mistake)) {
			t.Errorf("%s: got the error %v, want %q", tt.name, err, tt.mistake)
		}
	}
}

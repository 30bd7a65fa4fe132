package operator

import (
	"errors"
	"io"
	"os"
	"strings"
	"testing"

	"muster/catalog"
)

func TestSpool(t *testing.T) {
	dir := t.TempDir()
	for _, tc := range []struct {
		body io.Reader
		code catalog.Code
	}{
		{strings.NewReader("12345678"), ""},
		{strings.NewReader("123456789"), catalog.TooLarge},
		{io.MultiReader(strings.NewReader("1234"), brokenBody{}), catalog.Invalid},
	} {
		file, err := spool(dir, tc.body, 8)
		if catalog.CodeOf(err) != tc.code {
			t.Errorf("%v, want %q", err, tc.code)
		}
		if left, err := os.ReadDir(dir); err != nil || len(left) != 0 {
			t.Errorf("the directory lists %v, %v", left, err)
		}
		if err == nil {
			if text, err := io.ReadAll(file); err != nil || string(text) != "12345678" {
				t.Errorf("read back %q, %v", text, err)
			}
			_ = file.Close()
		}
	}
}

type brokenBody struct{}

func (brokenBody) Read([]byte) (int, error) { return 0, errors.New("connection reset") }

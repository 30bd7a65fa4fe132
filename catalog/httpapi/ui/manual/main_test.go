package manual

import (
	"testing"

	"muster/catalog/pkg/testenv"
)

func TestMain(m *testing.M) {
	testenv.Clear()
	m.Run()
}

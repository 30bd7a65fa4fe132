package kubernetes

import (
	"testing"

	"muster/contrib/testkit/testenv"
)

func TestMain(m *testing.M) {
	testenv.Clear()
	m.Run()
}

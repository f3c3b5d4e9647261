package applications_test

import (
	"testing"

	"cryptoserve/engine/internal/testbed"
)

func TestMain(m *testing.M) { testbed.Main(m) }

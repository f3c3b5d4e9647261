package compliance_test

import (
	"testing"

	"cryptoserve/engine/enginetest/testbed"
)

func TestMain(m *testing.M) { testbed.Main(m) }

package appliance

import (
	"os"
	"testing"

	"cryptoserve/softhsm/softhsmtest"
)

func TestMain(m *testing.M) {
	testTiming = "1"
	os.Exit(softhsmtest.RunWithRSAKeys(m))
}

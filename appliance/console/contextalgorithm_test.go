package console

import (
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/tools/dev/copytest"
	"cryptoserve/tools/dev/testenv"
)

func TestUnchangedContextLosesNoSetting(t *testing.T) {
	testenv.Convention(t)
	stored := copytest.Filled[wire.Context](t)

	request := unchangedContext(&stored)

	// The server keeps the exceptions if a request omits them.
	copytest.RequireCopied(t, "appliance/console/contextalgorithm.go", stored, request, "Algorithm", "Format", "Force")
}

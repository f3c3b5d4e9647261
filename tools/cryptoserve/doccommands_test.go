package main

import (
	"testing"

	"cryptoserve/appliance/test/doctest"
	"cryptoserve/tools/dev/testenv"
)

func TestDocumentedCommandsExist(t *testing.T) {
	testenv.Convention(t)
	testenv.Slow(t)
	testenv.Sequential(t)
	doctest.CheckCommands(t, "../..", (&app{}).root())
}

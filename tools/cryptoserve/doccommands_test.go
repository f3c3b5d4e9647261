package main

import (
	"testing"

	"cryptoserve/appliance/test/doctest"
	"cryptoserve/tools/testenv"
)

func TestDocumentedCommandsExist(t *testing.T) {
	testenv.Sequential(t)
	doctest.CheckCommands(t, "../..", (&app{}).root())
}

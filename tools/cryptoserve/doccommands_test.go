package main

import (
	"testing"

	"cryptoserve/appliance/test/doctest"
)

func TestDocumentedCommandsExist(t *testing.T) {
	doctest.CheckCommands(t, "../..", (&app{}).root())
}

package main

import (
	"testing"

	"cryptoserve/appliance/cmd/cmdtest"
)

func TestFlagAndArgumentRules(t *testing.T) {
	root := newRootCommand(new(bool))
	for _, cmd := range root.Commands() { // cobra itself rejects the arguments of a root command
		cmdtest.CheckSurplusArgs(t, cmd)
	}
	cmdtest.CheckFlagRules(t, root)
	cmdtest.CheckEmptyValues(t, root, nil)
}

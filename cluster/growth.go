package cluster

import (
	"cryptoserve/cluster/state"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
)

// memoryRejection is decided before a command is proposed, so it is not part of the protocol.
var memoryRejection = command.Outcome{
	Refused: fault.Conflict, Cause: command.CauseQuota,
	Detail: "the node has too little memory for new records; ask an operator to add memory, or delete unused keys and secrets",
}

// growsState reports whether a command adds records that can wait until there is memory for them. Logins, revocations,
// restores and the rotations of administrators and of the appliance cannot wait.
func growsState(c command.Command) bool {
	_, byApplication := c.(command.GuardedApplication)
	switch inside, _ := state.Innermost(c); inside.(type) {
	case command.CreateTenant, command.CreateContext, command.CreateKey, command.CreateTransitKey, command.ImportLegacy,
		command.CreateApplication, command.CreateBinding, command.CreateSecretStore, command.PutSecret,
		command.SetSecretMetadata, command.CreateKMIPObjects, command.RekeyKMIPObject, command.EnrollKMIPClient,
		command.ImportSecret, command.StoreCertificates:
		return true
	case command.AddTransitVersions, command.RotateContext, command.RotateKey:
		return byApplication
	}
	return false
}

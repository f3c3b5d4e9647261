//go:build lifecycle

package lifecycletest

// operation is one kind of step.
type operation struct {
	name string
	// weight is the minimum number of times that the operation occurs in a run.
	weight int
	// run performs the operation or fails the test. It never skips: it first establishes its preconditions.
	run func(*world)
	// needsAllNodes starts a node that an earlier step left stopped.
	needsAllNodes bool
	// last makes the operation the final step of each run, in addition to the steps that its weight gives it.
	last bool
	// only restricts the operation to some scenarios; nil means all.
	only func(scenario) bool
}

var operations = []*operation{
	{name: "encrypt", weight: 1, run: encrypt},
	{name: "create context", weight: 2, run: createContext},
	{name: "rotate context", weight: 2, run: rotateContext},
	{name: "rotate named key", weight: 2, run: rotateNamedKey},
	{name: "disable context", weight: 2, run: disableContext},
	{name: "enable context", weight: 1, run: enableContext},
	{name: "schedule destruction", weight: 2, run: scheduleDestruction},
	{name: "cancel destruction", weight: 1, run: cancelDestruction},
	{name: "destroy version", weight: 2, run: destroyVersion},
	{name: "delete context", weight: 2, run: deleteContext},
	{name: "rotate resident key", weight: 3, run: rotateResidentKey, only: residentKeys},
	{name: "destroy resident key", weight: 1, run: destroyResidentKey, only: residentKeys},
	{name: "adopt key", weight: storeKeys / 2, run: adoptKey, needsAllNodes: true},

	{name: "revoke access", weight: 2, run: revokeAccess},
	{name: "replace KMIP object", weight: 1, run: replaceKMIPObject},
	{name: "delete tenant", weight: 1, run: deleteTenant},

	{name: "rotate cluster master key", weight: 2, run: rotateClusterMasterKey},
	{name: "rotate tenant master key", weight: 2, run: rotateTenantMasterKey},
	{name: "retire cluster master key", weight: 1, run: retireClusterMasterKey, needsAllNodes: true},
	{name: "retire tenant master key", weight: 1, run: retireTenantMasterKey, needsAllNodes: true},

	{name: "back up", weight: 2, run: backUp},
	{name: "copy HSM", weight: 1, run: copyHSM},
	{name: "restore in place", weight: 2, run: restoreInPlace},
	{name: "restore site", weight: 1, run: restoreSite},
	{name: "restore site, then a newer backup", weight: 1, run: restoreNewerBackup},
	{name: "kill the serving node in a restore", weight: 1, run: killServingNodeInRestore, needsAllNodes: true},
	{name: "kill the leader in a restore", weight: 1, run: killLeaderInRestore, needsAllNodes: true, only: threeNodes},
	{name: "set custodians", weight: 1, run: setCustodians, only: fullProfile},
	{name: "custodian recovery", weight: 1, run: recoverWithCustodians, only: recoverable},

	{name: "join", weight: 1, run: replaceNode, needsAllNodes: true, only: threeNodes},
	{name: "stop", weight: 1, run: stopNodes, needsAllNodes: true},
	{name: "cluster shutdown", weight: 1, run: shutDownCluster, needsAllNodes: true, only: threeNodes},
	{name: "kill", weight: 1, run: killNodes, needsAllNodes: true},
	{name: "clock jump", weight: 2, run: jumpClock, needsAllNodes: true},
	{name: "HSM outage", weight: 1, run: interruptHSM, needsAllNodes: true},
	{name: "HSM error during rotation", weight: 1, run: failRotation, needsAllNodes: true},
	{name: "HSM loses a master key", weight: 1, run: loseMasterKey, needsAllNodes: true},

	// It leaves a single node, and takes too long to occur more than once.
	{name: "switch over to and promote a standby", last: true, run: useStandby, needsAllNodes: true, only: joinable},
}

func fullProfile(s scenario) bool { return !s.deriveOnly }
func recoverable(s scenario) bool { return !s.deriveOnly || s.initialCustodians }
func joinable(s scenario) bool    { return s.clusterPort }
func threeNodes(s scenario) bool  { return s.nodes == 3 }

// residentKeys excludes clusters, whose nodes have separate HSMs in this test.
func residentKeys(s scenario) bool { return s.deriveOnly && s.nodes == 1 }

// supported returns the operations of a scenario.
func supported(s scenario) []*operation {
	return filter(operations, func(op *operation) bool { return op.only == nil || op.only(s) })
}

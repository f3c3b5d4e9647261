// Package lifecycletest is a seeded, model-based test of key, access, backup and node operations in combination. It runs
// random sequences of operations on real daemon processes with SoftHSM2 and compares the cluster with a model after each
// step.
//
//	make test-lifecycle                                  # the fixed seeds
//	make test-lifecycle MINUTES=30                       # new seeds
//	make test-lifecycle SCENARIO=three-full SEED=1234    # replay one run
//
// A seed determines the order of the operations and their choices, but not the timing of the nodes. A step that kills
// a node inside an operation must therefore accept every legal outcome; see crashes_test.go.
//
// To add an operation, add a row to the table in operations_test.go and write its function. The function establishes
// its own preconditions, makes its choices with world.choose, calls the API and updates the model. A new kind of
// record in the model also needs a check in checkInvariants and a rule in world.restore.
//
// The tag aging adds a test that takes three nodes through twenty years; see aging_test.go and "make test-aging".
//
// The tag compat adds the tests that upgrade a released cluster and reseal its data keys; see reseal_test.go and
// "make verify-compat".
package lifecycletest

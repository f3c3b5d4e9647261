// Package statetest provides test fixtures for packages state and cluster.
//
// Seed returns the commands for a small state, and World those for a state with a record in every table. To avoid an
// import cycle, callers pass state.Apply to Apply.
package statetest

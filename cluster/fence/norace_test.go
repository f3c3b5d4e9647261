//go:build !race

package fence

// simSeeds is how many clusters TestSimulation simulates.
const simSeeds = 1500

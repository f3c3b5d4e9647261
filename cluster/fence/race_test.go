//go:build race

package fence

// simSeeds is lower under the race detector, which slows the simulation tenfold. Each simulated cluster runs in a
// single goroutine.
const simSeeds = 150

// Package testguard keeps the tests that use package sdktest away from the developer's own cluster. A client is
// "inherited" if its server comes from the environment or the saved credentials with which the process started.
package testguard

import (
	"errors"
	"sync/atomic"
)

const fix = "set Server, CA and Token in Config.Client, or call t.Setenv before sdk.Open to point CRYPTOSERVE_SERVER, " +
	"CRYPTOSERVE_CA and CRYPTOSERVE_TOKEN_FILE to the test node"

var (
	errNodeRunning = errors.New("a test node is running, but this client would use the server from your environment or " +
		"saved credentials; " + fix)
	errEarlierClient = errors.New("an earlier sdk.Open in this process used the server from your environment or saved " +
		"credentials, so the test could reach a real cluster; " + fix)
)

var (
	nodes     atomic.Int64
	inherited atomic.Bool
)

// AddNode records a test node until remove is called. It fails if an inherited client exists.
func AddNode() (remove func(), err error) {
	if inherited.Load() {
		return nil, errEarlierClient
	}

	nodes.Add(1)
	return func() { nodes.Add(-1) }, nil
}

// CheckInherited returns an error if an inherited client must not be opened.
func CheckInherited() error {
	if nodes.Load() > 0 {
		return errNodeRunning
	}
	return nil
}

// AddInherited records that an inherited client was opened.
func AddInherited() { inherited.Store(true) }

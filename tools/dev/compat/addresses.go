package compat

import (
	"fmt"
	"strings"

	"cryptoserve/appliance/test/programs"
)

// addresses holds the listen addresses of an archived node and its standby.
type addresses struct{ api, cluster, kmip, standbyAPI, standbyCluster string }

// marks are the placeholders for the addresses in archived configuration files. They are replaced with free ports,
// because a cluster member cannot listen on port 0.
var marks = addresses{"@API@", "@CLUSTER@", "@KMIP@", "@STANDBY_API@", "@STANDBY_CLUSTER@"}

// dirMark is the placeholder for the node's directory in archived configuration files, which use absolute paths.
const dirMark = "@DIR@"

// Hosts of the cluster ports. They differ because cluster.address_map rejects an address that is both old and new.
const recordingHost, replayHost = "127.0.0.2", "127.0.0.1"

func freeAddresses(clusterHost string) (addresses, error) {
	port, err := programs.FreePorts(5)
	at := func(host string, offset int) string { return fmt.Sprint(host, ":", port+offset) }
	return addresses{at(replayHost, 0), at(clusterHost, 1), at(replayHost, 2), at(replayHost, 3), at(clusterHost, 4)}, err
}

// relocate replaces the directory and the addresses in a configuration file.
func relocate(config, fromDir, toDir string, from, to addresses) string {
	return strings.NewReplacer(fromDir, toDir, from.api, to.api, from.cluster, to.cluster, from.kmip, to.kmip,
		from.standbyAPI, to.standbyAPI, from.standbyCluster, to.standbyCluster).Replace(config)
}

// portable returns the archived form of a configuration file. The replicated state has the cluster addresses of the
// recording, so an address map lets the two nodes find each other on their new ports.
func portable(config, dir string, at addresses) string {
	moved := fmt.Sprintf("\ncluster:\n  address_map: {%q: %q, %q: %q}\n", at.cluster, marks.cluster, at.standbyCluster, marks.standbyCluster)
	return strings.Replace(relocate(config, dir, dirMark, at, marks), "\ncluster:\n", moved, 1)
}

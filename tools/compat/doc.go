// Package compat checks the current source against the interfaces and stored data of each release.
//
// testdata has one directory per released cluster protocol version (command.LatestVersion at that release):
//
//   - commit: the release's commit, from which tests build its daemon, CLI and SDKs
//   - node.tar.gz: a node's data directory with its SoftHSM2 store, and a manifest of requests and responses. From v3
//     on, the node was killed rather than stopped, and has rotated and tenant master keys, custodians and their shares,
//     a signed audit log and an export of it.
//   - cryptoserve.txt and cryptoserved.txt: commands, flags and exit codes
//   - config.yaml: a configuration file that sets every key
//
// Each request in the manifest reads one stored object or decrypts one ciphertext through the released API. Values
// that differ between two runs of the release itself, such as times and random values, are not compared.
//
// The programs in clients are applications written against the released SDKs. They run with released and current SDKs,
// on credential files that either version wrote.
//
// Tests that build or start released binaries need the build tag compat, which `make compat` sets.
//
// breaks.txt lists the deliberate incompatibilities with their reasons; `make compat` prints it. To add a release, run
// tools/release-data.sh. Existing directories never change.
package compat

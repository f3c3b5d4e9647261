// Package compat checks that the current source is compatible with the interfaces and stored data of each release.
//
// testdata has one directory per released cluster protocol version (command.LatestVersion at that release):
//
//   - commit: the release's commit, from which tests build its daemon, CLI and SDKs.
//   - node.tar.gz: a node's data directory with its SoftHSM2 store, and a manifest of recorded requests and
//     responses. From v3 on, the archive holds the state after a crash rather than a clean stop. It then also
//     includes rotated and per-tenant master keys, key custodians' shares, a signed audit log and an export of that
//     log.
//   - cryptoserve.txt and cryptoserved.txt: commands, flags and exit codes.
//   - config.yaml: a configuration file that sets every configuration key.
//
// Each request in the manifest reads one stored object or decrypts one ciphertext through the released API. Values that
// differ between two runs of the release itself, such as times and random values, are not compared.
//
// The clients directory holds applications written against the released SDKs. The tests run them with both the released
// and the current SDKs, using credential files written by either version.
//
// Tests that build or start released binaries need the build tag compat, which `make compat` sets.
//
// breaks.txt lists the deliberate incompatibilities with their reasons; `make compat` prints it. To add a release, run
// tools/release-data.sh. Existing testdata directories never change.
package compat

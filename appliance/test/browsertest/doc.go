// Package browsertest drives the console in Chromium against a three-node cluster. Run it with `make test-browser`,
// which also saves screenshots of every page for review.
package browsertest

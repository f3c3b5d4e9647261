// Package browsertest goes through the console with a real browser, on three real nodes: `make e2e`. It leaves a picture of every page, for
// people to look at.
package browsertest

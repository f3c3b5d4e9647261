// Package proxytest runs the manual's HAProxy and nginx configurations in front of nodes. Run it with
// `make test-enterprise`.
package proxytest

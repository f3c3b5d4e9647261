// Package host is the appliance's interface to the operating system: process hardening, the clock, systemd, the
// installed binary, logging, listening sockets, terminals, and files that the operator provides.
package host

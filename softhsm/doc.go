// Package softhsm finds, installs and isolates SoftHSM2, the software token that the embedded default and every test
// use.
//
// It speaks no PKCS#11 itself. A Store is a directory with a configuration and the token files; SoftHSM2 learns of it
// by the environment variable SOFTHSM2_CONF when a process initialises the module. Pass Store.Env to the PKCS#11 helper
// process, so that one program can use several stores concurrently.
package softhsm

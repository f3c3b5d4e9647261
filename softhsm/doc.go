// Package softhsm locates, installs and isolates SoftHSM2, the software HSM used by the embedded default configuration
// and by the tests.
//
// The package makes no PKCS#11 calls. A Store is a directory with a SoftHSM2 configuration file and the token files.
// SoftHSM2 reads the configuration named by SOFTHSM2_CONF when the module is initialized. Pass Store.Env to the PKCS#11
// helper process, so that one process can use several stores concurrently.
package softhsm

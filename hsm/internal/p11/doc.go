// Package p11 defines Module, the subset of PKCS#11 that package hsm uses, and implements Module for a library loaded
// into this process. Package subprocess implements Module in a helper process, and package p11test wraps any
// implementation to inject faults.
//
// The interface uses PKCS#11 v2.40 sessions and object handles.
package p11

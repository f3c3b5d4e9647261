// Package subprocess runs a PKCS#11 module in a helper process to isolate the daemon from the vendor's library. If the
// module crashes, hangs or sends a malformed reply, only the helper process and the running calls fail.
//
// Client implements p11.Module over a socket pair to the helper, which is the current executable started again. PINs
// are sent over the socket like any other argument.
package subprocess

// Package ceremony handles the input and output of custodian recovery. It formats shares for printing, reads them from
// a terminal or from files, and reads the ceremony description from a ceremony file or a backup. The cryptography is in
// package custodian.
package ceremony

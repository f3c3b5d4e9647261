// Package ceremony handles the human side of custodian recovery: the printed shares, their entry on a terminal or from
// files, and the description of a ceremony in its own file or in a backup. The cryptography is in package custodian.
package ceremony

// Package backupfile implements the backup file format, the storage targets and the retention policy. It treats the
// backed-up state as opaque bytes and does not depend on the HSM.
//
// A backup is a single file. Sizes are in bytes, integers are big-endian, and lp(x) is x with a two-byte length prefix:
//
//	file     = head || seal (61) || body || trailer (40)
//	head     = "cryptoserve-backup/1 " || length of manifest in decimal || "\n" || manifest
//	manifest = JSON, see Manifest; `sed '/^}/q' FILE` displays it
//	seal     = the empty string, encrypted (package seal) with the associated data lp("cryptoserve/backup-manifest/1") || head
//	body     = a stream of frames (package seal) with the associated data lp("cryptoserve/backup/1") || SHA-256(head || seal)
//	trailer  = uint64 length of all preceding bytes || SHA-256 of all preceding bytes
//
// The backup key is derived from the master key with the HKDF info lp("cryptoserve/1/backup"). The info contains no
// cluster ID, so a new cluster with the same master key can decrypt the old cluster's backups.
//
// The seal field authenticates the manifest, the body's associated data binds the body to that manifest, and the
// encrypted frames authenticate the content, order and end of the body. Modification, truncation, reordering and
// substitution of another backup's body are therefore detected and reported. The trailer offers no protection against
// an attacker. It lets a party without the backup key, such as a user with the backup role or a storage operator,
// detect accidental corruption.
//
// The format uses only FIPS-approved algorithms: HKDF-SHA256, and AES-256-GCM with random nonces generated inside the
// cryptographic module.
package backupfile

package cluster

import "io"

// WriteBackup calls Backup and writes the result to w.
func (n *Node) WriteBackup(w io.Writer) (index, term uint64, digest [32]byte, err error) {
	b, err := n.Backup()
	if err != nil {
		return 0, 0, digest, err
	}
	return b.Index, b.Term, b.Digest, b.Write(w)
}

// Digest returns the last applied index and the digest of the state at that index.
func (n *Node) Digest() (index uint64, digest [32]byte) {
	v := n.View()
	return v.Applied(), v.Digest()
}

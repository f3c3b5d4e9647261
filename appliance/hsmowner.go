package appliance

import (
	"fmt"
	"io"

	"cryptoserve/hsm"
)

// hsmCluster returns hsm.Config.Cluster.
func (n *node) hsmCluster() hsm.Cluster {
	id := n.identity
	// Until the cluster record is known, only a new cluster or the invitation code rules out an older release.
	cluster := hsm.Cluster{ID: id.ClusterID, Inherited: id.TokenAdopted, Untagged: id.Joined && !n.invitedSince4}
	if c := n.opened.Load(); c != nil {
		if record := c.View().Cluster(); record != nil {
			cluster.Untagged = !record.Since4()
			cluster.Inherited = cluster.Inherited || record.InheritedKeys
		}
	}
	return cluster
}

// masterCheckValue returns hsm.Config.CheckValue.
func (n *node) masterCheckValue(generation uint32) []byte {
	if c := n.opened.Load(); c != nil {
		for _, m := range c.View().MasterKeys() {
			if m.Generation == generation {
				return m.Check.Master
			}
		}
	}
	return nil
}

// warnSharedPartition tells the operator what a restored cluster shares with the original. No HSM interface shows
// whether another cluster uses a partition, so the warning is unconditional.
func (n *node) warnSharedPartition(out io.Writer, original string) error {
	_, err := fmt.Fprintf(out, "warning: this cluster uses the master keys of %s in the HSM partition %q\n"+
		"  If that cluster still uses this partition, a shared key that it retires is lost here too.\n"+
		"  This cluster deletes them only with 'retire-master-key --delete-inherited'. For tests, use a separate copy.\n",
		original, n.cfg.HSM.TokenLabel)
	return err
}

package evidence

import (
	"cmp"
	"context"
	"errors"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

// clusterSource is the optional part of Records that reads the cluster status.
type clusterSource interface {
	Cluster(ctx context.Context) (wire.Cluster, error)
}

var _ clusterSource = (*client.Client)(nil)

// writeDualControl writes the table of who can act alone.
func (p *packer) writeDualControl(ctx context.Context) error {
	source, ok := p.Records.(clusterSource)
	if !ok {
		return nil
	}
	cluster, readErr := source.Cluster(ctx)
	of := packTable{Name: "dual-control", Title: "Dual control", What: "who can act alone, and the emergency routes"}
	return p.writeInventory(of, []string{"item", "value"}, func(write func(...string) error) (err error) {
		if readErr != nil {
			return readErr
		}

		d := cmp.Or(cluster.DualControl, &wire.DualControl{})
		rows := func(item string, values ...string) {
			for _, value := range values {
				err = errors.Join(err, write(item, value))
			}
		}
		rows("status", d.Summary)
		rows("mode", d.Mode)
		rows("approver", d.Approvers...)
		rows("can_act_alone", d.CanActAlone...)
		rows("emergency_route", d.EmergencyRoutes...)
		rows("not_covered", d.NotCovered...)
		return err
	})
}

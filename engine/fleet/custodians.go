package fleet

import (
	"context"
	"fmt"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/backup"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/derive"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/usecase"
)

const opCustodians = "engine.custodians"

// RecoveryBlob is the name under which a backup has a directory.Custodians, as package command encodes it.
const RecoveryBlob = "custodians"

// SetCustodians has the token wrap the keys of the cluster for the recovery key of a ceremony, in place of the one before. From then on each
// backup has them. The caller is the appliance: a new one at its first run, or somebody on the machine of a node.
func (f *Fleet) SetCustodians(ctx context.Context, c *usecase.Call, in *directory.Custodians) (*directory.Custodians, error) {
	next := *in
	r := c.Begin(rbac.SetCustodians)
	r.Resource = in.ID
	err := f.base.ChangeAs(ctx, c, &r, rbac.SetCustodians, func(*directory.User) (command.Command, error) {
		view := f.replica.View()
		if !view.Cluster().Since3() {
			return nil, fault.New(fault.Conflict, opCustodians, "the nodes learn of custodians once the upgrade is finished: run 'cryptoserve cluster "+
				"finalise 3' first")
		}
		if err := in.Validate(); err != nil {
			return nil, fault.New(fault.Malformed, opCustodians, err.Error())
		}
		var before string
		if now := view.Custodians(); now != nil {
			before = now.ID
		}
		var err error
		next.Keys, err = f.wrapForCustodians(ctx, in)
		return command.SetCustodians{Custodians: next, Replaces: before}, err
	})
	if err != nil {
		return nil, err
	}
	return &next, nil
}

// wrapForCustodians has the token wrap what the backup of a ceremony must have.
func (f *Fleet) wrapForCustodians(ctx context.Context, in *directory.Custodians) ([]directory.CustodianKeys, error) {
	if f.config.Keys == nil {
		return nil, errClusterUnavailable
	}
	t, err := f.config.Keys.TransferKeys(ctx, in.PublicKey, algs.SHA256)
	if fault.Of(err) == fault.AlgorithmDisallowed {
		return nil, fault.Wrap(fault.AlgorithmDisallowed, opCustodians, "this token is derive-only or marks no key as trusted, so it cannot wrap its keys "+
			"for custodians: back the token up with the tool of its vendor, and keep that copy off line", err)
	}
	if err != nil {
		return nil, err
	}
	list := []directory.CustodianKeys{{Generation: 1, Transfer: t}}
	for _, m := range f.replica.View().MasterKeys() {
		if m.ActiveAt == 0 || m.RetiredAt != 0 {
			continue // it is wrapped before it becomes active
		}
		t, err := f.config.MasterKeys.WrapMasterKey(ctx, m.Generation, &directory.MasterRequest{JoinKey: in.PublicKey, OAEP: string(algs.SHA256)})
		if err != nil {
			return nil, err
		}
		wrapped, err := f.addCustodianProof(ctx, m, t)
		if err != nil {
			return nil, err
		}
		list = append(list, wrapped)
	}
	return list, nil
}

// addCustodianProof adds the proof that a later generation was wrapped by a holder of the first. It refuses other keys
// than those that the generation has in the cluster.
func (f *Fleet) addCustodianProof(ctx context.Context, m *directory.MasterKey, t directory.KeyTransfer) (directory.CustodianKeys, error) {
	if !t.Check.Equal(&m.Check) {
		return directory.CustodianKeys{}, fault.New(fault.Unavailable, opCustodians, fmt.Sprintf("the token of this node has another master key of "+
			"generation %d than the cluster: give it a newer copy of the token", m.Generation))
	}
	proof, err := derive.CustodianProof(ctx, f.config.HSM, m.Generation, t.Master, t.WrapPrivate, t.WrapSecret)
	return directory.CustodianKeys{Generation: m.Generation, Transfer: t, Proof: proof}, err
}

// recoveryBlobs returns what a backup has in clear, so that custodians can open it without a token.
func (f *Fleet) recoveryBlobs() ([]backup.Blob, error) {
	c := f.replica.View().Custodians()
	if c == nil {
		return nil, nil
	}
	data, err := command.Marshal(c)
	return []backup.Blob{{Name: RecoveryBlob, Data: data}}, err
}

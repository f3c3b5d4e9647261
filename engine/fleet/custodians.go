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
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

const opCustodians = "engine.custodians"

// RecoveryBlob is the name of the backup manifest entry that holds the master keys, wrapped under the key custodians'
// recovery key. The entry's data is a entity.Custodians, encoded with command.Marshal.
const RecoveryBlob = "custodians"

// SetCustodians replaces the key custodians, who hold shares of the recovery key from a key ceremony. The HSM wraps the
// cluster's keys under that recovery key, and every later backup includes the wrapped keys. Only the appliance itself
// calls SetCustodians, during initial setup or on behalf of an operator on a node's host.
func (f *Fleet) SetCustodians(ctx context.Context, c *usecase.Call, in *entity.Custodians) (*entity.Custodians, error) {
	next := *in
	r := c.Begin(rbac.SetCustodians)
	r.Resource = in.ID
	err := f.base.ChangeAs(ctx, c, &r, rbac.SetCustodians, func(*entity.User) (command.Command, error) {
		view := f.replica.View()
		if !view.Cluster().Since3() {
			return nil, fault.New(fault.Conflict, opCustodians, "custodians require cluster protocol version 3; "+
				"run 'cryptoserve cluster finalise 3' first")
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

// wrapForCustodians wraps the master keys under the custodians' public recovery key. It includes generation 1 and every
// later generation that has been activated and not retired.
func (f *Fleet) wrapForCustodians(ctx context.Context, in *entity.Custodians) ([]entity.CustodianKeys, error) {
	if f.escrow() != nil {
		return f.acceptCustodianCopies(ctx, in)
	}
	if f.config.Keys == nil {
		return nil, errClusterUnavailable
	}
	t, err := f.config.Keys.TransferKeys(ctx, in.PublicKey, algs.SHA256)
	if fault.Of(err) == fault.AlgorithmDisallowed {
		return nil, fault.Wrap(fault.AlgorithmDisallowed, opCustodians, "the HSM cannot wrap its keys for "+
			"custodians; back up the HSM with the vendor's tool and store the copy offline", err)
	}
	if err != nil {
		return nil, err
	}
	list := []entity.CustodianKeys{{Generation: 1, Transfer: t}}
	for _, m := range f.replica.View().MasterKeys() {
		if m.ActiveAt == 0 || m.RetiredAt != 0 {
			continue // pending generations are wrapped before activation
		}
		t, err := f.config.MasterKeys.WrapMasterKey(ctx, m.Generation, &entity.MasterRequest{JoinKey: in.PublicKey, OAEP: string(algs.SHA256)})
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

// addCustodianProof adds a proof to t, which holds the wrapped keys of master key generation m. The proof shows that
// the wrapping node also holds the cluster's first master key. The call fails if the check values in t differ from
// those that the cluster recorded for m.
func (f *Fleet) addCustodianProof(ctx context.Context, m *entity.MasterKey, t entity.KeyTransfer) (entity.CustodianKeys, error) {
	if !t.Check.Equal(&m.Check) {
		return entity.CustodianKeys{}, fault.New(fault.Unavailable, opCustodians, fmt.Sprintf("master key generation %d in "+
			"this node's HSM does not match the cluster's; restore a more recent copy of the HSM", m.Generation))
	}
	proof, err := derive.CustodianProof(ctx, f.config.HSM, m.Generation, t.Master, t.WrapPrivate, t.WrapSecret)
	return entity.CustodianKeys{Generation: m.Generation, Transfer: t, Proof: proof}, err
}

// recoveryBlobs returns the data that is stored outside a backup's encrypted body so that custodians can decrypt the
// backup without an HSM.
func (f *Fleet) recoveryBlobs() ([]backup.Blob, error) {
	c := f.replica.View().Custodians()
	if c == nil {
		return nil, nil
	}
	data, err := command.Marshal(c)
	return []backup.Blob{{Name: RecoveryBlob, Data: data}}, err
}

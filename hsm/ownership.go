package hsm

import (
	"context"
	"errors"
	"strings"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/keys"
)

// Cluster identifies the cluster that uses the HSM. Several clusters can share an HSM partition, for example after a
// test restore, so an object's label does not show which cluster owns it. The owner is therefore recorded in each
// persistent object's CKA_ID, as "LABEL@CLUSTER".
type Cluster struct {
	// ID is the cluster ID. If it is empty, no HSM object is treated as owned by this cluster.
	ID string
	// Inherited means that this cluster started with another cluster's keys, so objects without a cluster ID may belong
	// to the other cluster.
	Inherited bool
	// MigratedFrom is the ID of the cluster whose wrapped keys were migrated for this cluster, or "". That cluster's HSM
	// had no resident keys, so the resident key objects that carry its ID belong to this cluster.
	MigratedFrom string
	// AbandonedID is the cluster ID of this node's earlier, unconfirmed setup attempt, or "".
	AbandonedID string
}

// tagSeparator separates the label from the cluster ID in CKA_ID.
const tagSeparator = "@"

func (c *Config) cluster() Cluster {
	if c.Cluster == nil {
		return Cluster{}
	}
	return c.Cluster()
}

// tag returns the cluster ID for new objects, or "" for none.
func (c *Config) tag() string { return c.cluster().ID }

// tagged appends the cluster ID to the CKA_ID of a new object.
func (m *profiledModule) tagged(a *pkcs11.Attribute) *pkcs11.Attribute {
	if a.Type != pkcs11.CKA_ID || m.tag == nil {
		return a
	}
	if tag := m.tag(); tag != "" {
		return pkcs11.NewAttribute(a.Type, string(a.Value)+tagSeparator+tag)
	}
	return a
}

// tagOf returns the cluster ID in an object's CKA_ID, or "" if there is none.
func (m *profiledModule) tagOf(s *session, h pkcs11.ObjectHandle, label string) (string, error) {
	id, err := readAttribute(m, s, h, pkcs11.CKA_ID)
	if classOf(err) == classRequest && m.profile.OmitsID() {
		return "", nil
	}
	if tag, ok := strings.CutPrefix(string(id), label+tagSeparator); ok {
		return tag, nil
	}
	return "", err
}

func (t *Token) creatorOfObject(s *session, h pkcs11.ObjectHandle, label string) (keys.Creator, error) {
	switch tag, err := t.module.tagOf(s, h, label); tag {
	case "":
		return keys.UnknownCreator, err
	case t.cfg.cluster().ID:
		return keys.ThisCluster, nil
	case t.cfg.cluster().MigratedFrom:
		if strings.HasPrefix(label, keys.ResidentLabelPrefix) {
			return keys.ThisCluster, nil
		}
		return keys.OtherCluster, nil
	default:
		return keys.OtherCluster, nil
	}
}

// creatorOf reports which cluster created the HSM objects with these labels.
func (t *Token) creatorOf(s *session, labels ...string) (keys.Creator, error) {
	creator := keys.NoObjects
	for _, label := range labels {
		found, err := t.findLabel(s, label)
		if err != nil {
			return 0, err
		}
		for _, h := range found {
			one, err := t.creatorOfObject(s, h, label)
			if err != nil {
				return 0, err
			}
			creator = max(creator, one)
		}
	}
	return creator, nil
}

// Creator reports which cluster created the master and wrapping keys of the given generation in this HSM, whether or
// not the keys are usable. Before it reports that there are none, it reinitializes the module (see refresh). That is not
// rate-limited, because an operator may have just created the key, so Creator must not be called periodically.
func (t *Token) Creator(ctx context.Context, generation uint32) (creator keys.Creator, err error) {
	const op = "hsm.Creator"
	search := func(s *session) (err error) {
		creator, err = t.creatorOf(s, labels(t.generationSpecs(generation))...)
		return err
	}
	if err := t.doSearch(ctx, op, search); err != nil || creator != keys.NoObjects {
		return creator, err
	}
	err = t.doExclusive(ctx, op, func(all []*session) error {
		if err := t.tryReopen(all); err != nil {
			return err
		}
		return search(all[0])
	})
	return creator, err
}

// ProvisionedBy reports whether the given cluster generated the HSM's keys, by reading the cluster ID in the node key's
// CKA_ID. Checking one key is enough, because Provision creates all keys or none.
func (t *Token) ProvisionedBy(ctx context.Context, cluster string) (bool, error) {
	var tag string
	err := t.doSearch(ctx, "hsm.ProvisionedBy", func(s *session) error {
		found, err := t.findLabel(s, t.cfg.NodeLabel)
		if err == nil && len(found) > 0 {
			tag, err = t.module.tagOf(s, found[0], t.cfg.NodeLabel)
		}
		return err
	})
	return err == nil && tag != "" && tag == cluster, err
}

// ErrNotOwner means that an object was left untouched because this cluster did not create it.
var ErrNotOwner = errors.New("this cluster did not create the object")

// rejectForeign fails if another cluster created an object with one of the labels.
func (t *Token) rejectForeign(op string, s *session, labels ...string) error {
	for _, label := range labels {
		creator, err := t.creatorOf(s, label)
		if err != nil {
			return err
		}
		if creator == keys.OtherCluster {
			detail := "another cluster created " + label + " in this HSM, so the object was left untouched; use a separate " +
				"partition, or delete the object with the vendor utility if no cluster or backup needs it"
			return fault.Wrap(fault.Conflict, op, detail, ErrNotOwner)
		}
	}
	return nil
}

// deleteOwn deletes the objects with these labels that this cluster created, and leaves all others.
func (t *Token) deleteOwn(op string, s *session, labels ...string) error {
	for _, label := range labels {
		creator, err := t.creatorOf(s, label)
		switch {
		case err != nil:
			return err
		case creator == keys.ThisCluster:
			if err := t.deleteLabel(s, label); err != nil {
				return notDeletedError(op, label, err)
			}
		case creator != keys.NoObjects:
			t.logNotDeleted(label)
		}
	}
	return nil
}

func (t *Token) logNotDeleted(label string) {
	t.cfg.Log.Warn("skipped deleting an HSM object that may belong to another cluster; delete it with the vendor "+
		"utility if no cluster or backup needs it", "token", t.cfg.TokenLabel, "label", label)
}

package kmipobjects

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"

	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sensitive"
	"cryptoserve/engine/service/secrets"
	"cryptoserve/engine/usecase"
)

// materialVersion is the number of the secret version that holds an object's material.
const materialVersion = 1

// KMIP link types.
const (
	linkPublicKey   = 0x102
	linkPrivateKey  = 0x103
	linkReplacement = 0x106
	linkReplaced    = 0x107
)

// newObject is an object that is not stored yet.
type newObject struct {
	entity.KMIPObject
	id       string
	material sensitive.Bytes
}

// fromDraft returns a new object with those fields of the draft that a client may choose.
func fromDraft(tenant string, draft *entity.KMIPObject) *newObject {
	o := &newObject{id: newID(tenant)}
	o.Type, o.Algorithm, o.Length, o.Format, o.Subtype = draft.Type, draft.Algorithm, draft.Length, draft.Format, draft.Subtype
	o.State, o.UsageMask, o.Fresh = entity.ObjectPreActive, draft.UsageMask, true
	o.AlwaysSensitive, o.NeverExtractable = draft.Sensitive, draft.NotExtractable
	copyClientFields(&o.KMIPObject, draft.Clone())
	return o
}

func newID(tenant string) string {
	var random [12]byte
	rand.Read(random[:])
	return entity.NewObjectID(tenant, random)
}

// addLink adds a link with the next free index.
func addLink(o *entity.KMIPObject, linkType uint32, id string) {
	var index uint32
	for _, l := range o.Links {
		index = max(index, l.Index+1)
	}
	o.Links = append(o.Links, entity.ObjectLink{Index: index, ID: id, Type: linkType})
}

// CreateObject generates a symmetric key with the draft's algorithm, length and attributes.
func (s *Service) CreateObject(ctx context.Context, c *usecase.Call, draft entity.KMIPObject) (Object, error) {
	key := fromDraft(c.Tenant(), &draft)
	key.Type = cmp.Or(key.Type, entity.ObjectSymmetricKey)
	created, err := s.create(ctx, c, rbac.KMIPCreate, func(ctx context.Context) error { return s.generateSymmetric(ctx, key) }, key)
	return created[0], err
}

// CreateObjectPair generates a key pair and stores both keys atomically, each with a link to the other.
func (s *Service) CreateObjectPair(
	ctx context.Context, c *usecase.Call, privateDraft, publicDraft entity.KMIPObject,
) (private, public Object, err error) {
	first, second := fromDraft(c.Tenant(), &privateDraft), fromDraft(c.Tenant(), &publicDraft)
	first.Type, second.Type = entity.ObjectPrivateKey, entity.ObjectPublicKey
	addLink(&first.KMIPObject, linkPublicKey, second.id)
	addLink(&second.KMIPObject, linkPrivateKey, first.id)
	generate := func(ctx context.Context) error { return s.generatePair(ctx, first, second) }
	created, err := s.create(ctx, c, rbac.KMIPCreate, generate, first, second)
	return created[0], created[1], err
}

// RegisterObject stores an object whose material the client supplies.
func (s *Service) RegisterObject(ctx context.Context, c *usecase.Call, draft entity.KMIPObject, material []byte) (Object, error) {
	o := fromDraft(c.Tenant(), &draft)
	fill := func(context.Context) error { return s.takeMaterial(o, material) }
	created, err := s.create(ctx, c, rbac.KMIPRegister, fill, o)
	return created[0], err
}

// create stores objects in the client's store. Once the client is authorized, it calls fill to provide their material.
// The result has one element per object, even with an error.
func (s *Service) create(
	ctx context.Context, c *usecase.Call, action rbac.Action, fill func(context.Context) error, list ...*newObject,
) ([]Object, error) {
	defer func() {
		for _, o := range list {
			o.material.Destroy()
		}
	}()
	r, created := c.Begin(action), make([]Object, len(list))
	end, err := s.base.PaceCreation(ctx, c, action, list[0].cost(action))
	if err != nil {
		return created, s.base.Finish(c, &r, err)
	}
	defer end()
	store, err := s.admitCreation(ctx, c, action, list)
	if r.Resource = store; err == nil {
		err = fill(quota.WithCaller(ctx, c.Caller()))
	}
	if r.Algorithm = algorithmName(&list[0].ObjectMaterial); err != nil {
		return created, s.base.Finish(c, &r, err)
	}
	ref := entity.SecretRef{Tenant: c.Tenant(), Store: store, Path: list[0].id}
	if r.Resource, r.In = ref.Path, list[0].material.Len(); len(list) > 1 {
		r.KeyID = list[1].id
	}
	err = s.commit(ctx, c, &r, action, ref, func(usecase.TenantView) (command.Command, error) {
		var cmd command.CreateKMIPObjects
		for i, o := range list {
			n, err := s.encryptNew(ctx, c, store, o, s.now())
			if err != nil {
				return nil, err
			}
			cmd.Objects, created[i] = append(cmd.Objects, n), describeNew(&n)
		}
		return cmd, nil
	})
	if err != nil {
		clear(created)
	}
	return created, err
}

// cost returns the cost of generating or validating the object's material.
func (o *newObject) cost(action rbac.Action) usecase.KeyCost {
	mayBeRSA := o.Algorithm == entity.ObjectRSA || action == rbac.KMIPRegister // the declared algorithm is not yet verified
	if o.Type == entity.ObjectPrivateKey && mayBeRSA {
		return usecase.ExpensiveKey
	}
	return usecase.CheapKey
}

// encryptNew returns a new object as it is stored.
func (s *Service) encryptNew(ctx context.Context, c *usecase.Call, store string, o *newObject, now int64) (command.NewKMIPObject, error) {
	v := entity.SecretVersion{
		SecretRef: entity.SecretRef{Tenant: c.Tenant(), Store: store, Path: o.id},
		Number:    materialVersion, CreatedAt: now, CreatedBy: c.Subject.ID,
	}
	err := s.config.Encrypt(ctx, &v, o.material.Reveal())
	digest := sha256.Sum256(o.material.Reveal())
	if o.Digest = digest[:]; o.Type != entity.ObjectTemplate {
		settle(&o.KMIPObject, now)
	}
	return command.NewKMIPObject{Version: v, Object: o.KMIPObject}, err
}

func describeNew(n *command.NewKMIPObject) Object {
	v := &n.Version
	return describe(&entity.Secret{
		SecretRef: v.SecretRef, CreatedAt: v.CreatedAt, UpdatedAt: v.CreatedAt, CreatedBy: v.CreatedBy, KMIP: n.Object.Clone(),
	}, v.CreatedAt)
}

// admitCreation runs the checks that precede the generation of a key, and returns the store for the objects.
func (s *Service) admitCreation(ctx context.Context, c *usecase.Call, action rbac.Action, list []*newObject) (string, error) {
	cl, err := s.currentClient(ctx, c, action)
	if err != nil {
		return "", err
	}
	store, err := cl.writableStore()
	if err != nil {
		return "", err
	}
	if err := secrets.Charge(s.base, c, store); err != nil {
		return store, err
	}
	records := make([]*entity.Secret, len(list))
	for i, o := range list {
		if err := checkRecord(&o.KMIPObject); err != nil {
			return store, err
		}
		records[i] = &entity.Secret{SecretRef: entity.SecretRef{Tenant: c.Tenant(), Store: store, Path: o.id}, KMIP: &o.KMIPObject}
	}
	return store, explainConflict(s.base.Store.View().RoomForKMIPObjects(records))
}

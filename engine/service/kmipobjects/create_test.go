package kmipobjects_test

import (
	"bytes"
	"crypto"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"math/bits"
	"regexp"
	"slices"
	"testing"
	"time"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/kmipobjects"
	"cryptoserve/tools/dev/testkeys"
)

var uuid = regexp.MustCompile(`^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$`)

func TestCreate(t *testing.T) {
	f := newFixture(t)
	for _, c := range []struct {
		algorithm entity.ObjectAlgorithm
		length    uint32
		size      int // 0 if unsupported
	}{
		{entity.ObjectAES, 128, 16}, {entity.ObjectAES, 256, 32}, {entity.ObjectAES, 0, 0}, {entity.ObjectAES, 64, 0},
		{entity.Object3DES, 168, 24}, {entity.Object3DES, 192, 24}, {entity.Object3DES, 112, 16}, {entity.Object3DES, 56, 0},
		{entity.ObjectHMACSHA384, 0, 48}, {entity.ObjectHMACSHA256, 64, 0}, {entity.ObjectHMACSHA256, 257, 0},
		{entity.ObjectHMACSHA256, 1 << 31, 0}, {entity.ObjectDES, 56, 0}, {entity.ObjectRSA, 2048, 0},
	} {
		o, err := f.create(symmetric(c.algorithm, c.length))
		if c.size == 0 {
			f.fails(err, kmipobjects.ErrUnsupported)
			continue
		}
		f.Check(err)
		key := f.material(o.ID)
		digest := sha256.Sum256(key)
		if len(key) != c.size || !bytes.Equal(o.Digest, digest[:]) || !uuid.MatchString(o.ID) || !o.Generated || o.UsageMask == 0 {
			t.Errorf("%+v: %d bytes, %+v", c, len(key), o)
		}
		if c.algorithm == entity.Object3DES && slices.ContainsFunc(key, func(b byte) bool { return bits.OnesCount8(b)%2 == 0 }) {
			t.Errorf("%+v: a byte has even parity", c)
		}
	}
	f.fails(errorOf(f.create(draft(entity.ObjectSecretData, entity.ObjectAES, 256))), fault.Malformed)
	f.fails(errorOf(f.create(symmetric(entity.ObjectAES, 256), named("a\nb"))), fault.Malformed)

	o := f.describe(f.key(func(o *entity.KMIPObject) {
		o.State, o.CompromisedAt, o.AlwaysSensitive = entity.ObjectActive, 1, true
	}))
	if o.State != entity.ObjectPreActive || o.CompromisedAt != 0 || o.AlwaysSensitive {
		t.Errorf("the client chose fields that the server sets: %+v", o.KMIPObject)
	}
}

func TestCreatePair(t *testing.T) {
	f := newFixture(t)
	pair := func(algorithm entity.ObjectAlgorithm, length uint32, publicName string) (private, public kmipobjects.Object, err error) {
		second := draft(0, algorithm, length)
		named(publicName)(&second)
		return f.Engine.KMIP.CreateObjectPair(t.Context(), f.call(), draft(0, algorithm, length), second)
	}
	for _, c := range []struct {
		algorithm       entity.ObjectAlgorithm
		length          uint32
		private, public func([]byte) (any, error)
	}{
		{entity.ObjectEC, 384, x509.ParsePKCS8PrivateKey, x509.ParsePKIXPublicKey},
		{
			entity.ObjectRSA, 2048, func(b []byte) (any, error) { return x509.ParsePKCS1PrivateKey(b) },
			func(b []byte) (any, error) { return x509.ParsePKCS1PublicKey(b) },
		},
	} {
		private, public, err := pair(c.algorithm, c.length, c.algorithm.String())
		f.Check(err)
		privateKey, err := c.private(f.material(private.ID))
		f.Check(err)
		publicKey, err := c.public(f.material(public.ID))
		f.Check(err)
		if !publicKey.(interface{ Equal(crypto.PublicKey) bool }).Equal(privateKey.(crypto.Signer).Public()) {
			t.Errorf("%v: the keys are not a pair", c.algorithm)
		}
		if f.describe(private.ID).Links[0] != (entity.ObjectLink{ID: public.ID, Type: 0x102}) ||
			f.describe(public.ID).Links[0] != (entity.ObjectLink{ID: private.ID, Type: 0x103}) {
			t.Errorf("%v: the links are %v and %v", c.algorithm, private.Links, public.Links)
		}
	}
	_, _, err := pair(entity.ObjectRSA, 1024, "short")
	f.fails(err, kmipobjects.ErrUnsupported)
	_, _, err = pair(entity.ObjectEC, 256, "RSA")
	f.fails(err, kmipobjects.ErrNameTaken)
	if ids, _ := f.locate(kmipobjects.Query{}); len(ids) != 4 {
		t.Errorf("%d objects exist, want two pairs", len(ids))
	}
}

func TestRegister(t *testing.T) {
	f := newFixture(t)
	key := testkeys.RSA(2048, 0)
	template := &x509.Certificate{}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	f.Check(err)
	private, public := x509.MarshalPKCS1PrivateKey(key), x509.MarshalPKCS1PublicKey(&key.PublicKey)
	x509Draft := draft(entity.ObjectCertificate, 0, 0)
	x509Draft.Subtype = 1
	for name, c := range map[string]struct {
		draft    entity.KMIPObject
		material []byte
		want     error
	}{
		"AES":              {symmetric(entity.ObjectAES, 128), make([]byte, 16), nil},
		"AES, no length":   {symmetric(entity.ObjectAES, 0), make([]byte, 24), nil},
		"AES, truncated":   {symmetric(entity.ObjectAES, 256), make([]byte, 16), fault.Malformed},
		"AES, odd length":  {symmetric(entity.ObjectAES, 136), make([]byte, 17), kmipobjects.ErrUnsupported},
		"no algorithm":     {symmetric(0, 128), make([]byte, 16), fault.Malformed},
		"3DES":             {symmetric(entity.Object3DES, 168), make([]byte, 24), nil},
		"secret data":      {draft(entity.ObjectSecretData, 0, 0), []byte("password"), nil},
		"empty":            {draft(entity.ObjectSecretData, 0, 0), nil, fault.Malformed},
		"largest":          {draft(entity.ObjectOpaque, 0, 0), make([]byte, entity.DefaultSecretBytes), nil},
		"too large":        {draft(entity.ObjectOpaque, 0, 0), make([]byte, entity.DefaultSecretBytes+1), fault.TooLarge},
		"template":         {draft(entity.ObjectTemplate, 0, 0), nil, nil},
		"split key":        {draft(5, 0, 0), []byte{1}, kmipobjects.ErrUnsupported},
		"certificate":      {x509Draft, certificate, nil},
		"bad certificate":  {x509Draft, public, fault.Malformed},
		"private key":      {asymmetric(entity.ObjectPrivateKey, entity.ObjectRSA, 2048), private, nil},
		"public key":       {asymmetric(entity.ObjectPublicKey, entity.ObjectRSA, 0), public, nil},
		"not a public key": {asymmetric(entity.ObjectPublicKey, entity.ObjectRSA, 2048), private, fault.Malformed},
		"truncated key":    {asymmetric(entity.ObjectPublicKey, entity.ObjectRSA, 2048), public[:100], fault.Malformed},
		"wrong key length": {asymmetric(entity.ObjectPublicKey, entity.ObjectRSA, 3072), public, fault.Malformed},
		"wrong algorithm":  {asymmetric(entity.ObjectPublicKey, entity.ObjectEC, 0), public, fault.Malformed},
	} {
		o, err := f.register(c.draft, c.material, named(name))
		if f.fails(err, c.want); err == nil && (!bytes.Equal(f.material(o.ID), c.material) || o.Generated) {
			t.Errorf("%s was not stored as registered", name)
		}
	}
}

func asymmetric(t entity.ObjectType, algorithm entity.ObjectAlgorithm, length uint32) entity.KMIPObject {
	d := draft(t, algorithm, length)
	d.Format = 3 // PKCS #1
	return d
}

func TestLocate(t *testing.T) {
	f := newFixture(t)
	var ids []string
	for _, name := range []string{"a", "b", "c", "d"} {
		f.Clock.Advance(time.Second)
		ids = append(ids, f.key(named(name)))
	}
	f.Check(f.activate(ids[0]))
	f.Check(f.destroy(ids[3]))
	isActive := func(o kmipobjects.Object) bool { return o.State == entity.ObjectActive }
	for i, c := range []struct {
		query kmipobjects.Query
		want  []string
		total int
	}{
		{kmipobjects.Query{}, []string{ids[2], ids[1], ids[0]}, 3},
		{kmipobjects.Query{Offset: 1, Max: 1}, ids[1:2], 3},
		{kmipobjects.Query{Offset: 9}, nil, 3},
		{kmipobjects.Query{Name: "b"}, ids[1:2], 1},
		{kmipobjects.Query{Name: "d"}, nil, 0},
		{kmipobjects.Query{ID: ids[3]}, nil, 0},
		{kmipobjects.Query{ID: ids[1], Name: "a"}, nil, 0},
		{kmipobjects.Query{Match: isActive}, ids[:1], 1},
		{kmipobjects.Query{Name: "b", Match: isActive}, nil, 0},
	} {
		got, total, err := f.Engine.KMIP.LocateObjects(t.Context(), f.call(), c.query)
		if err != nil || !slices.Equal(got, c.want) || total != c.total {
			t.Errorf("query %d: %v of %d, %v", i, got, total, err)
		}
	}
	f.fails(errorOf(f.locate(kmipobjects.Query{Offset: -1})), fault.Malformed)
}

package objects_test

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
	"cryptoserve/engine/objects"
	"cryptoserve/engine/record/directory"
	"cryptoserve/tools/testkeys"
)

var uuid = regexp.MustCompile(`^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$`)

func TestCreate(t *testing.T) {
	f := newFixture(t)
	for _, c := range []struct {
		algorithm directory.ObjectAlgorithm
		length    uint32
		size      int // 0 if unsupported
	}{
		{directory.ObjectAES, 128, 16}, {directory.ObjectAES, 256, 32}, {directory.ObjectAES, 0, 0}, {directory.ObjectAES, 64, 0},
		{directory.Object3DES, 168, 24}, {directory.Object3DES, 192, 24}, {directory.Object3DES, 112, 16}, {directory.Object3DES, 56, 0},
		{directory.ObjectHMACSHA384, 0, 48}, {directory.ObjectHMACSHA256, 64, 0}, {directory.ObjectHMACSHA256, 257, 0},
		{directory.ObjectHMACSHA256, 1 << 31, 0}, {directory.ObjectDES, 56, 0}, {directory.ObjectRSA, 2048, 0},
	} {
		o, err := f.create(symmetric(c.algorithm, c.length))
		if c.size == 0 {
			f.fails(err, objects.ErrUnsupported)
			continue
		}
		f.Check(err)
		key := f.material(o.ID)
		digest := sha256.Sum256(key)
		if len(key) != c.size || !bytes.Equal(o.Digest, digest[:]) || !uuid.MatchString(o.ID) || !o.Generated || o.UsageMask == 0 {
			t.Errorf("%+v: %d bytes, %+v", c, len(key), o)
		}
		if c.algorithm == directory.Object3DES && slices.ContainsFunc(key, func(b byte) bool { return bits.OnesCount8(b)%2 == 0 }) {
			t.Errorf("%+v: a byte has even parity", c)
		}
	}
	f.fails(errorOf(f.create(draft(directory.ObjectSecretData, directory.ObjectAES, 256))), fault.Malformed)
	f.fails(errorOf(f.create(symmetric(directory.ObjectAES, 256), named("a\nb"))), fault.Malformed)

	o := f.describe(f.key(func(o *directory.Object) {
		o.State, o.CompromisedAt, o.AlwaysSensitive = directory.ObjectActive, 1, true
	}))
	if o.State != directory.ObjectPreActive || o.CompromisedAt != 0 || o.AlwaysSensitive {
		t.Errorf("the client chose fields that the server sets: %+v", o.Object)
	}
}

func TestCreatePair(t *testing.T) {
	f := newFixture(t)
	pair := func(algorithm directory.ObjectAlgorithm, length uint32, publicName string) (private, public objects.Object, err error) {
		second := draft(0, algorithm, length)
		named(publicName)(&second)
		return f.Engine.CreateObjectPair(t.Context(), f.call(), draft(0, algorithm, length), second)
	}
	for _, c := range []struct {
		algorithm       directory.ObjectAlgorithm
		length          uint32
		private, public func([]byte) (any, error)
	}{
		{directory.ObjectEC, 384, x509.ParsePKCS8PrivateKey, x509.ParsePKIXPublicKey},
		{
			directory.ObjectRSA, 2048, func(b []byte) (any, error) { return x509.ParsePKCS1PrivateKey(b) },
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
		if f.describe(private.ID).Links[0] != (directory.ObjectLink{ID: public.ID, Type: 0x102}) ||
			f.describe(public.ID).Links[0] != (directory.ObjectLink{ID: private.ID, Type: 0x103}) {
			t.Errorf("%v: the links are %v and %v", c.algorithm, private.Links, public.Links)
		}
	}
	_, _, err := pair(directory.ObjectRSA, 1024, "short")
	f.fails(err, objects.ErrUnsupported)
	_, _, err = pair(directory.ObjectEC, 256, "RSA")
	f.fails(err, objects.ErrNameTaken)
	if ids, _ := f.locate(objects.Query{}); len(ids) != 4 {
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
	x509Draft := draft(directory.ObjectCertificate, 0, 0)
	x509Draft.Subtype = 1
	for name, c := range map[string]struct {
		draft    directory.Object
		material []byte
		want     error
	}{
		"AES":              {symmetric(directory.ObjectAES, 128), make([]byte, 16), nil},
		"AES, no length":   {symmetric(directory.ObjectAES, 0), make([]byte, 24), nil},
		"AES, truncated":   {symmetric(directory.ObjectAES, 256), make([]byte, 16), fault.Malformed},
		"AES, odd length":  {symmetric(directory.ObjectAES, 136), make([]byte, 17), objects.ErrUnsupported},
		"no algorithm":     {symmetric(0, 128), make([]byte, 16), fault.Malformed},
		"3DES":             {symmetric(directory.Object3DES, 168), make([]byte, 24), nil},
		"secret data":      {draft(directory.ObjectSecretData, 0, 0), []byte("password"), nil},
		"empty":            {draft(directory.ObjectSecretData, 0, 0), nil, fault.Malformed},
		"largest":          {draft(directory.ObjectOpaque, 0, 0), make([]byte, directory.MaxSecretBytes), nil},
		"too large":        {draft(directory.ObjectOpaque, 0, 0), make([]byte, directory.MaxSecretBytes+1), fault.TooLarge},
		"template":         {draft(directory.ObjectTemplate, 0, 0), nil, nil},
		"split key":        {draft(5, 0, 0), []byte{1}, objects.ErrUnsupported},
		"certificate":      {x509Draft, certificate, nil},
		"bad certificate":  {x509Draft, public, fault.Malformed},
		"private key":      {asymmetric(directory.ObjectPrivateKey, directory.ObjectRSA, 2048), private, nil},
		"public key":       {asymmetric(directory.ObjectPublicKey, directory.ObjectRSA, 0), public, nil},
		"not a public key": {asymmetric(directory.ObjectPublicKey, directory.ObjectRSA, 2048), private, fault.Malformed},
		"truncated key":    {asymmetric(directory.ObjectPublicKey, directory.ObjectRSA, 2048), public[:100], fault.Malformed},
		"wrong key length": {asymmetric(directory.ObjectPublicKey, directory.ObjectRSA, 3072), public, fault.Malformed},
		"wrong algorithm":  {asymmetric(directory.ObjectPublicKey, directory.ObjectEC, 0), public, fault.Malformed},
	} {
		o, err := f.register(c.draft, c.material, named(name))
		if f.fails(err, c.want); err == nil && (!bytes.Equal(f.material(o.ID), c.material) || o.Generated) {
			t.Errorf("%s was not stored as registered", name)
		}
	}
}

func asymmetric(t directory.ObjectType, algorithm directory.ObjectAlgorithm, length uint32) directory.Object {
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
	isActive := func(o objects.Object) bool { return o.State == directory.ObjectActive }
	for i, c := range []struct {
		query objects.Query
		want  []string
		total int
	}{
		{objects.Query{}, []string{ids[2], ids[1], ids[0]}, 3},
		{objects.Query{Offset: 1, Max: 1}, ids[1:2], 3},
		{objects.Query{Offset: 9}, nil, 3},
		{objects.Query{Name: "b"}, ids[1:2], 1},
		{objects.Query{Name: "d"}, nil, 0},
		{objects.Query{ID: ids[3]}, nil, 0},
		{objects.Query{ID: ids[1], Name: "a"}, nil, 0},
		{objects.Query{Match: isActive}, ids[:1], 1},
		{objects.Query{Name: "b", Match: isActive}, nil, 0},
	} {
		got, total, err := f.Engine.LocateObjects(t.Context(), f.call(), c.query)
		if err != nil || !slices.Equal(got, c.want) || total != c.total {
			t.Errorf("query %d: %v of %d, %v", i, got, total, err)
		}
	}
	f.fails(errorOf(f.locate(objects.Query{Offset: -1})), fault.Malformed)
}

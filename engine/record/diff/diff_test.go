package diff

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/tools/dev/testenv"
)

// fields classifies the fields of each record type that are not recorded with their values. A name also covers the
// fields below it.
var fields = []struct {
	record any
	// secret fields may be recorded as changed, but nothing in the log may depend on their values.
	secret string
	// ignored fields identify the object, follow from the audit record or from other fields, or are bookkeeping.
	ignored string
}{
	{entity.Tenant{}, "", "ID CreatedAt FirstUser DefaultPending ConsentEnded Settings.Revision"},
	{entity.User{}, "Password", "ID Tenant Revision Controls Passkeys.Credential Passkeys.PublicKey Passkeys.Synced " +
		"Passkeys.Counter Passkeys.CreatedAt Passkeys.UsedAt Passkeys.Answers Vouched OwnSince AccessEnded"},
	{entity.Session{}, "Hash", "Tenant CreatedAt SeenAt Source Passkey Submissions"},
	{entity.Invitation{}, "Hash", "ID Tenant Email CreatedAt"},
	{entity.Application{}, "SealedKey", "ID Tenant Proved ClientKeysAdded TokensIssued RevokedByAdmin.Budget ClientKeys.CreatedAt " +
		"ClientKeys.CreatedBy ClientKeys.Serial KeyIssuedBy CertificateIssuedBy OnlyRestored " +
		"Grants.Unreviewed RevokedByAdmin.Unreviewed " +
		"RevokedByAdmin.NamedKeys Overlap.Since Overlap.PublicKey Overlap.Certificate Editor DisabledByManifest Withdrawn"},
	{entity.RefreshFamily{}, "Hash Previous", "ID Tenant Generation CreatedAt ExpiresAt ClientKey PreviousExpiresAt Unsaved IssuedBy"},
	{entity.OpaqueToken{}, "", "Hash ID Tenant CreatedBy CreatedAt ExpiresAt RenewedAt IssuerKey Serial Child.Ancestors Child.Meta Child.MaxTTL"},
	{entity.RevokedToken{}, "Token", "Tenant Application"},
	{entity.WorkloadIssuer{}, "", "ID Tenant Name CreatedAt UpdatedBy UpdatedAt Withdrawn"},
	{entity.WorkloadBinding{}, "", "ID Tenant CreatedBy CreatedAt"},
	{entity.SecretStore{}, "", "Tenant Name ID CreatedAt CreatedBy PrunedThrough MergedIDs Retention.MaxVersionsSet"},
	{entity.Secret{}, "Labels Origin.Labels", "SecretRef Versions CreatedAt CreatedBy UpdatedAt RemovedThrough Locks LocksDueAt FirstPath Erased Retention.MaxVersionsSet"},
	{entity.KMIPObject{}, "ObjectMaterial.Digest Links Attributes", "Revision ObjectMaterial.Format ObjectMaterial.Subtype Fresh " +
		"AlwaysSensitive NeverExtractable Names.Index Names.Type Names.Shared"},
	{entity.SecretVersion{}, "Sealed Size", "SecretRef Number CreatedAt CreatedBy KMIP Destruction.Due"},
	{entity.Policy{}, "", "Tenant Name CreatedAt UpdatedAt Editor"},
	{entity.Approval{}, "Command", "ID Tenant Act Revision CreatedAt DecidedAt Decisions.At Decisions.Reason"},
	{entity.AuditHold{}, "Reason", "ID Tenant Name At"},
	{entity.Context{}, "", "Transit.CreatedBy Transit.Origin.MinEncryption Tenant Name Versions CreatedAt Revision EarlierKeysExpire " +
		"DisabledByManifest"},
	{keys.NamedKey{}, "", "Tenant Name Versions CreatedAt DisabledByManifest"},
	{keys.Version{}, "Salt Sealed Wrapped", "Destruction.Due ID Tenant Context KeyName Number Bits CreatedAt DeactivatedAt Leased Hash " +
		"Generation Origin WithHMACKey Resealed Unsalted"},
	{keys.Certificate{}, "", "ID Tenant CreatedAt KeySum SubjectSum"},
	{keys.Import{}, "Sealed Wrapped", "ID Tenant Public Hash CreatedAt CreatedBy"},
	{keys.LegacyMaster{}, "KCV Wrapped", "Number Tenant CreatedAt Destruction.Due"},
	{keys.LegacyCount{}, "", "Tenant Context Master Algorithm SealedUnder"},
	{keys.Deletion{}, "", "Label"},
	{entity.Cluster{}, "MasterKCV CAKey Credential APIAuthority.Key NextAuthority.Key", "ID CreatedAt Backups.Revision " +
		"OperatorEnded LegacyUsesSince MountedTargets RestoredFrom InheritedKeys TimesForced Migrated MigratedFrom BackupReview " +
		"Approvers.Revoked Approvers.RevokedAt Consents.At Consents.Change FingerprintsSince"},
	{entity.ClusterSettings{}, "Secrets", "ChangedAt Parts Quotas Origins SecretBytes"},
	{entity.SettingsRequest{}, "Settings.Secrets", "UserRevision Settings.ChangedAt Settings.Quotas Settings.Parts " +
		"Settings.Origins Settings.SecretBytes"},
	{entity.Member{}, "", "ID JoinedAt RemovedAt Demoted"},
	{entity.JoinInvitation{}, "Hash", "ID CreatedBy CreatedAt"},
	{entity.Join{}, "Hash Check Transfer", "ID Invitation Name API JoinKey OAEP CommandVersion Program CreatedAt " +
		"ExpiresAt DecidedAt"},
	{entity.MasterKey{}, "Check Holders.Transfer", "Generation BeganAt LeftAt Holders.HeldAt Holders.Request Holders.Covers " +
		"ResealRequests.At"},
	{entity.Custodians{}, "PrivateKey Commitments Keys.Transfer Keys.Proof", "MadeAt PublicKey ChangedAt First"},
}

// recoveryFields are ignored in every record type. The state machine maintains them for restores.
const recoveryFields = "Stamps Rekeyed Contained Passkeys.Born ClientKeys.Born Reserved Erasures Shadowed SealedPath ReturnedAt RestoredAside"

// fill sets every leaf of v to a first value, except that the leaf with the given path gets value number n. It returns
// the paths of all leaves.
func fill(v reflect.Value, path, vary string, n int) (paths []string) {
	number := 1
	if path == vary {
		number = n
	}
	switch kind := v.Kind(); {
	case v.Type() == reflect.TypeFor[*entity.KMIPObject]():
		return nil // a KMIP object has its own entry in fields
	case kind == reflect.Struct:
		for i := range v.NumField() {
			paths = append(paths, fill(v.Field(i), strings.TrimPrefix(path+"."+v.Type().Field(i).Name, "."), vary, n)...)
		}
		return paths
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		return fill(v.Elem(), path, vary, n)
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		return fill(v.Index(0), path, vary, n)
	case kind == reflect.Map:
		v.Set(reflect.ValueOf(map[string]string{fmt.Sprint("name", number): fmt.Sprint("text", number)}))
	case kind == reflect.Array:
		return fill(v.Index(v.Len()-1), path, vary, n) // a session's public ID is the start of its hash
	case kind == reflect.String:
		v.SetString(fmt.Sprint("text", number))
	case kind == reflect.Bool:
		v.SetBool(number == 1)
	case v.CanInt():
		v.SetInt(int64(number))
	default:
		v.SetUint(uint64(number))
	}
	return []string{path}
}

func covers(names, path string) bool {
	return slices.ContainsFunc(strings.Fields(names), func(name string) bool { return strings.HasPrefix(path+".", name+".") })
}

// TestEveryFieldIsClassified changes each field of each record type, so that a new field fails until it is either
// recorded or listed above.
func TestEveryFieldIsClassified(t *testing.T) {
	testenv.Convention(t)
	for _, c := range fields {
		sample := func(vary string, n int) (any, []string) {
			v := reflect.New(reflect.TypeOf(c.record))
			paths := fill(v.Elem(), "", vary, n)
			if o, ok := v.Interface().(*entity.KMIPObject); ok {
				return &entity.Secret{KMIP: o}, paths
			}
			return v.Interface(), paths
		}
		base, paths := sample("", 1)
		for _, path := range paths {
			second, _ := sample(path, 2)
			third, _ := sample(path, 3)
			changes := Of([]command.Write{{Old: base, New: second}, {New: second}, {Old: second}})
			recorded := len(Of([]command.Write{{Old: base, New: second}})) > 0
			switch {
			case covers(c.secret, path):
				if !slices.Equal(changes, Of([]command.Write{{Old: base, New: third}, {New: third}, {Old: third}})) {
					t.Errorf("%T.%s is secret, but the log depends on it: %v", c.record, path, changes)
				}
			case recorded == covers(c.ignored+" "+recoveryFields, path):
				t.Errorf("%T.%s: recorded: %v; listed as ignored: %v; either record it (see describe.go) or list it in fields",
					c.record, path, recorded, recorded)
			}
		}
	}
}

func TestValues(t *testing.T) {
	ann := entity.User{ID: "user_1", Name: "ann", Roles: []entity.Role{entity.Viewer}, Password: "$argon2id$old"}
	promoted := ann
	promoted.Roles, promoted.Password = []entity.Role{entity.Viewer, entity.Admin}, "$argon2id$new"
	shop := entity.Application{ID: "app_1", Name: "shop", Grants: []entity.Grant{{Context: "cards", Encrypt: true}}}
	changed := shop
	changed.Grants = []entity.Grant{{Context: "pii", Encrypt: true, Decrypt: true}}
	changed.Description = "use password=hunter22"
	var got []audit.Change
	for _, c := range Of([]command.Write{{Old: &ann, New: &promoted}, {Old: &shop, New: &changed}, {Old: &ann}}) {
		got = append(got, c.Change)
	}
	const want = `[{user user_1 ann roles viewer admin,viewer} {user user_1 ann password (hidden) (hidden)} ` +
		`{application app_1 shop description  use password=[secret withheld]} {application app_1 shop grants.pii  encrypt,decrypt} ` +
		`{application app_1 shop grants.cards encrypt } {user user_1 ann exists yes no} {user user_1 ann name ann } ` +
		`{user user_1 ann roles viewer } {user user_1 ann password (hidden) }]`
	if fmt.Sprint(got) != want {
		t.Errorf("got  %v\nwant %s", got, want)
	}
}

func TestNamesAreNotRedacted(t *testing.T) {
	const name = "K8s-Us3ast1a"
	ref := entity.SecretRef{Store: "kv", Path: name}
	for _, record := range []any{
		&entity.Secret{SecretRef: ref},
		&entity.SecretVersion{SecretRef: ref},
		&entity.Secret{SecretRef: ref, KMIP: &entity.KMIPObject{Names: []entity.ObjectName{{Value: name}}}},
		&entity.OpaqueToken{Name: name},
	} {
		if got := fmt.Sprint(Of([]command.Write{{New: record}})); !strings.Contains(got, name) || strings.Contains(got, "withheld") {
			t.Errorf("%T: got %s, want the name shown and nothing withheld", record, got)
		}
	}
}

func TestCredentialsInNamesAreWithheld(t *testing.T) {
	const body = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8"
	for _, credential := range []string{
		"cs_token_" + body, "cs_secretid_" + body, "cs_session_" + body, "cs_invite_" + body, "cs_device_" + body, "csj1_" + body,
		"eyJhbGciOiJFZERTQSJ9.eyJzdWIiOiJhcHBfMSJ9." + body, "-----BEGIN " + "PRIVATE KEY-----\n" + body,
		`{"private_key": "` + body + `="}`,
	} {
		name := "K8s-Us3ast1a: " + credential
		ref := entity.SecretRef{Store: "kv", Path: name}
		for _, record := range []any{
			&entity.Secret{SecretRef: ref},
			&entity.SecretVersion{SecretRef: ref},
			&entity.Secret{SecretRef: ref, KMIP: &entity.KMIPObject{Names: []entity.ObjectName{{Value: name}, {Value: "next"}}}},
			&entity.OpaqueToken{Name: name},
			&entity.Application{Name: name},
			&entity.User{Name: name},
		} {
			got := fmt.Sprint(Of([]command.Write{{New: record}, {Old: record}}))
			if strings.Contains(got, body) || !strings.Contains(got, "K8s-Us3ast1a: ") ||
				strings.Contains(got, "kmip-object") && !strings.Contains(got, ",next") {
				t.Errorf("%T: got %s, want the credential withheld and the surrounding text preserved", record, got)
			}
		}
	}
}

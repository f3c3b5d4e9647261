package engine_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/auditquery"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/keyops"
	"cryptoserve/engine/service/namedkeys"
	"cryptoserve/engine/service/policies"
	"cryptoserve/engine/service/secrets"
	"cryptoserve/engine/service/transit"
	"cryptoserve/engine/service/users"
	"cryptoserve/engine/usecase"
)

// site has the owner "ann", the store "kv", an application that may use everything, and one that may use nothing.
type site struct {
	*enginetest.Node
	t           *testing.T
	app, nobody *usecase.Call
}

func newSite(t *testing.T) *site {
	s := &site{Node: enginetest.New(t), t: t}
	s.AddUser(entity.User{ID: "user_ann", Name: "ann", Roles: []entity.Role{entity.Owner}})
	s.Check(errorOf(s.Engine.Secrets.CreateSecretStore(t.Context(), owner(), "kv")))
	s.nobody = s.application(applications.ApplicationSpec{Name: "Nobody1a2b3c"})
	s.app = s.application(applications.ApplicationSpec{
		Name: "all", SecretGrants: []entity.SecretGrant{{Store: "kv", Path: "*", Read: true, Write: true}},
		PrefixGrants: []entity.PrefixGrant{{Prefix: "K8s", Encrypt: true, Decrypt: true, Manage: true, MaxKeys: 1}},
	})
	return s
}

func owner() *usecase.Call { return enginetest.UserCall("user_ann") }

func errorOf[T any](_ T, err error) error { return err }

func (s *site) application(spec applications.ApplicationSpec) *usecase.Call {
	app, err := s.Engine.Applications.CreateApplication(s.t.Context(), s.Call(), spec)
	s.Check(err)
	return &usecase.Call{Subject: &rbac.Subject{Kind: rbac.KindApplication, ID: app.ID, Tenant: app.Tenant, Credential: app.KeyID}}
}

// logged returns the text of each audit record that an operation writes.
func (s *site) logged(operation func() error) (texts []string, err error) {
	before := len(s.Audit.Records())
	err = operation()
	for _, r := range s.Audit.Records()[before:] {
		texts = append(texts, fmt.Sprintln(r.Action, r.Result, r.Resource, r.Context, r.KeyID, r.Changes))
	}
	if len(texts) == 0 {
		s.t.Helper()
		s.t.Fatalf("no audit record; error: %v", err)
	}
	return texts, err
}

// names checks that an operation succeeds or fails as expected, and that all of its records have the whole name.
func (s *site) names(name string, succeeds bool, operation func() error) {
	s.t.Helper()
	texts, err := s.logged(operation)
	if (err == nil) != succeeds {
		s.t.Errorf("%s: error %v, want success %t", name, err, succeeds)
	}
	for _, text := range texts {
		if !strings.Contains(text, name) || strings.Contains(text, "withheld") {
			s.t.Errorf("%q is missing in: %s", name, text)
		}
	}
}

func (s *site) reject(resource string, kind fault.Kind) func() error {
	return func() error {
		return s.Engine.Admission.Reject(s.t.Context(), s.nobody, rbac.Request, resource, fault.New(kind, "test", "rejected"))
	}
}

func (s *site) search(q audit.Query) func() error {
	return func() error {
		return errorOf(s.Engine.Audit.SearchAudit(s.t.Context(), owner(), &auditquery.SearchRequest{Query: q}))
	}
}

func TestAuditLogNamesExistingSecrets(t *testing.T) {
	s, ctx := newSite(t), t.Context()
	for _, path := range []string{
		"prod/K8s-Us3ast1a/db", "tenants/01HZX3K9Q7m2Rv8T/db", "ci/token=abcd", "eyJhbGciOiJIUzI1NiJ9", "cs_token_abcdefgh",
		"Team A/a path of very many words/Pa55w0rd!x", "büro/schlüssel", "surveyJanuary2026.prod.v1",
		"cs_device_registry_production_eu_central_1", "prod/signing/PKCS_PIN_PRODUCTION_EU",
	} {
		ref, name := secrets.Ref{Store: "kv", Path: path}, "kv/"+path
		s.names(name, true, func() error { return errorOf(s.Engine.Secrets.WriteSecret(ctx, s.app, ref, []byte("{}"), nil)) })
		s.names(name, true, func() error { return errorOf(s.Engine.Secrets.ReadSecret(ctx, s.app, ref, 0)) })
		s.names(name, false, func() error { return errorOf(s.Engine.Secrets.ReadSecret(ctx, s.app, ref, 7)) })
		s.names(name, false, func() error { return errorOf(s.Engine.Secrets.ReadSecret(ctx, s.nobody, ref, 0)) })
		s.names(name, false, s.reject(name, fault.Malformed))
		s.names(name, true, func() error {
			return errorOf(s.Engine.Confirmation.PlanAction(ctx, owner(), "secret.destroy", name+"@all", nil))
		})
		s.names(name, true, func() error { return s.Engine.Secrets.DeleteSecretVersions(ctx, s.app, ref, nil) })
	}
	const dir = "tenants/01HZX3K9Q7m2Rv8T"
	s.names(dir, true, func() error { return errorOf(s.Engine.Secrets.ListSecrets(ctx, s.app, "kv", dir+"/", usecase.Range{})) })
	s.names(dir+"/missing", false, func() error {
		return errorOf(s.Engine.Secrets.ReadSecret(ctx, s.app, secrets.Ref{Store: "kv", Path: dir + "/missing"}, 0))
	})
}

func TestAuditLogNamesOtherExistingObjects(t *testing.T) {
	s, ctx := newSite(t), t.Context()
	const context, key, transitKey, store, user = "K8s-Us3ast1a", "i18nL10nS3cfg", "K8s-SQL2019Prd01a2b", "Us3ast1a2b", "Dr J0hn5on"
	s.names(context, true, func() error {
		return errorOf(s.Engine.Contexts.CreateContext(ctx, owner(), contexts.ContextSpec{Name: context}))
	})
	s.names(context, false, func() error {
		return errorOf(s.Engine.Encryption.Encrypt(ctx, s.nobody, &encryption.EncryptRequest{Context: context}))
	})
	s.names(context, true, s.search(audit.Query{Context: context}))
	s.names(context, true, func() error { return errorOf(s.Engine.Contexts.RotateContext(ctx, owner(), context)) })
	s.names(key, true, func() error {
		return errorOf(s.Engine.NamedKeys.CreateKey(ctx, owner(), namedkeys.KeySpec{Name: key, Context: context, Algorithm: "Ed25519"}))
	})
	s.names(key, true, func() error {
		return errorOf(s.Engine.KeyOps.Sign(ctx, s.app, &keyops.SignRequest{Key: key, Message: []byte("m")}))
	})
	s.names(key, false, func() error {
		return errorOf(s.Engine.KeyOps.Sign(ctx, s.nobody, &keyops.SignRequest{Key: key, Message: []byte("m")}))
	})
	version := s.State.View().Tenant(enginetest.TenantID).NamedKey(key).ActiveKey
	s.names(version, true, func() error { return errorOf(s.Engine.KeyVersions.SuspendVersion(ctx, owner(), version, "test")) })
	s.names(transitKey, true, func() error {
		return errorOf(s.Engine.Transit.CreateKey(ctx, s.app, transit.KeySpec{Name: transitKey}))
	})
	s.names(store, true, func() error { return errorOf(s.Engine.Secrets.CreateSecretStore(ctx, owner(), store)) })
	s.names(store, false, s.reject(store+"/*", fault.Malformed))
	s.names(store, true, func() error { return s.Engine.Secrets.DeleteSecretStore(ctx, owner(), store) })
	s.AddUser(entity.User{ID: "user_john", Name: user, Roles: []entity.Role{entity.Viewer}})
	s.names(user, false, func() error {
		return errorOf(s.Engine.Users.Login(ctx, new(usecase.Call), &users.LoginRequest{Name: user, Password: []byte("wrong")}))
	})
	s.names(user, true, s.search(audit.Query{Subject: user, Action: "crypto.sign"}))
	s.names("Nobody1a2b3c", true, s.search(audit.Query{Subject: "Nobody1a2b3c"}))
}

func TestCredentialsTypedAsNamesAreWithheld(t *testing.T) {
	s, ctx := newSite(t), t.Context()
	const dir = "prod/K8s-Us3ast1a/"
	s.Check(errorOf(s.Engine.Secrets.WriteSecret(ctx, s.app, secrets.Ref{Store: "kv", Path: dir + "db"}, []byte("{}"), nil)))
	s.Check(errorOf(s.Engine.Contexts.CreateContext(ctx, owner(), contexts.ContextSpec{Name: "K8s-Us3ast1a"})))
	// A name that exists only in another tenant is not confirmed.
	s.Apply(command.CreateTenant{Tenant: entity.Tenant{ID: "ten_other", Name: "other", Status: entity.Enabled}})
	s.CreateApplication("ten_other", "theirs", contexts.ContextSpec{Name: "Th3ir5ecr3t"})
	for _, typed := range []string{enginetest.SessionToken("user_ann"), "Tr0ub4dor&3x", "Th3ir5ecr3t", "password=hunter2"} {
		ref := secrets.Ref{Store: "kv", Path: dir + typed}
		for _, operation := range []func() error{
			func() error { return errorOf(s.Engine.Secrets.ReadSecret(ctx, s.app, ref, 0)) },
			func() error { return errorOf(s.Engine.Secrets.WriteSecret(ctx, s.nobody, ref, []byte("{}"), nil)) },
			func() error {
				return errorOf(s.Engine.Secrets.WriteSecret(ctx, s.app, ref, []byte("{}"), new(uint32(3))))
			},
			func() error { return s.Engine.Secrets.DeleteSecretVersions(ctx, s.app, ref, nil) },
			func() error {
				return errorOf(s.Engine.Secrets.ListSecrets(ctx, s.app, "kv", ref.Path+"/", usecase.Range{}))
			},
			func() error {
				return errorOf(s.Engine.Encryption.Encrypt(ctx, s.app, &encryption.EncryptRequest{Context: typed}))
			},
			func() error {
				return errorOf(s.Engine.Contexts.CreateContext(ctx, s.nobody, contexts.ContextSpec{Name: typed}))
			},
			func() error {
				return errorOf(s.Engine.Contexts.CreateContext(ctx, owner(), contexts.ContextSpec{Name: typed + " !"}))
			},
			func() error { return errorOf(s.Engine.Secrets.CreateSecretStore(ctx, owner(), typed+" !")) },
			func() error {
				return errorOf(s.Engine.NamedKeys.CreateKey(ctx, owner(), namedkeys.KeySpec{Name: "k", Context: typed, Algorithm: "Ed25519"}))
			},
			func() error {
				return errorOf(s.Engine.Policies.CreatePolicy(ctx, owner(), policies.PolicySpec{Name: typed + " !", Expression: "true"}))
			},
			func() error { return s.Engine.Policies.DeletePolicy(ctx, owner(), typed) },
			func() error { return s.Engine.Contexts.DeleteContext(ctx, owner(), typed) },
			s.search(audit.Query{Context: "K8s-Us3ast1a", RequestID: typed}),
			s.reject(typed+"/K8s-Us3ast1a", fault.Forbidden),
			s.reject("K8s-Us3ast1a "+typed, fault.Forbidden),
			s.reject("kv/\x00/"+typed+"//", fault.NotFound),
		} {
			texts, _ := s.logged(operation) // some operations succeed without finding anything
			if i := slices.IndexFunc(texts, func(text string) bool { return strings.Contains(text, typed) }); i >= 0 {
				t.Errorf("the record has the credential: %s", texts[i])
			}
		}
	}
}

func TestCredentialsInExistingNamesAreWithheld(t *testing.T) {
	s, ctx := newSite(t), t.Context()
	const body = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8"
	const token, context = "cs_token_" + body, "K8s-cs_token_" + body
	before := len(s.Audit.Records())
	for _, path := range []string{token, "old/" + token + "/db", "eyJhbGciOiJFZERTQSJ9.eyJzdWIiOiJhcHBfMSJ9." + body} {
		ref := secrets.Ref{Store: "kv", Path: path}
		s.Check(errorOf(s.Engine.Secrets.WriteSecret(ctx, s.app, ref, []byte("{}"), nil)))
		s.Check(errorOf(s.Engine.Secrets.ReadSecret(ctx, s.app, ref, 0)))
		s.Check(errorOf(s.Engine.Secrets.ListSecrets(ctx, s.app, "kv", path+"/", usecase.Range{})))
		if _, err := s.Engine.Secrets.ReadSecret(ctx, s.nobody, ref, 0); err == nil {
			t.Error("the secret was read without a grant")
		}
		s.Check(s.Engine.Secrets.DeleteSecretVersions(ctx, s.app, ref, nil))
	}
	s.Check(errorOf(s.Engine.Contexts.CreateContext(ctx, owner(), contexts.ContextSpec{Name: context})))
	s.Check(errorOf(s.Engine.Encryption.Encrypt(ctx, s.app, &encryption.EncryptRequest{Context: context})))
	s.Check(s.search(audit.Query{Context: context})())
	s.application(applications.ApplicationSpec{Name: token})
	for _, r := range s.Audit.Records()[before:] {
		// Generated IDs contain a name in lowercase.
		if text := fmt.Sprintf("%+v", r); strings.Contains(strings.ToLower(text), strings.ToLower(body)) {
			t.Errorf("the record has the credential: %s", text)
		}
	}
}

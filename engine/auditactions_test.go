package engine_test

import (
	"slices"
	"testing"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/auditquery"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/namedkeys"
	"cryptoserve/engine/service/transit"
	"cryptoserve/engine/usecase"
)

func TestActionFilterCoversVariants(t *testing.T) {
	n, ctx := enginetest.New(t), t.Context()
	n.AddUser(entity.User{ID: "user_ann", Name: "ann", Roles: []entity.Role{entity.Owner}})
	for _, action := range rbac.KeyActions() {
		_, err := n.Audit.Append(&audit.Record{Tenant: enginetest.TenantID, Action: string(action), Context: "c", Result: audit.Success})
		n.Check(err)
	}
	// The Vault-compatible API records a batch with a named key as crypto.encrypt-batch.
	app := n.CreateApplication(enginetest.TenantID, "shop", contexts.ContextSpec{Name: "cards"})
	_, err := n.Engine.NamedKeys.CreateKey(ctx, enginetest.UserCall("user_ann"), namedkeys.KeySpec{Name: "named", Context: "cards", Algorithm: "AES-256-GCM", Protection: keys.HSM})
	n.Check(err)
	call := &usecase.Call{Subject: &rbac.Subject{Kind: rbac.KindApplication, ID: app.ID, Tenant: app.Tenant, Credential: app.KeyID}}
	_, err = n.Engine.Transit.EncryptBatch(ctx, call, &transit.BatchRequest{Key: "named", Items: []transit.Item{{Data: []byte("x")}}})
	n.Check(err)

	for _, c := range []struct {
		action string
		exact  bool
		want   []string
	}{
		{"crypto.decrypt", false, []string{"decrypt", "decrypt-batch", "decrypt-stream", "message-key-open"}},
		{"crypto.decrypt", true, []string{"decrypt"}},
		{"crypto.decrypt-batch", false, []string{"decrypt-batch"}},
		{"crypto.encrypt", false, []string{
			"datakey", "datakey-wrapped", "encrypt", "encrypt-batch", "encrypt-stream", "message-key", "message-key-open", "encrypt-batchnamed",
		}},
		{"crypto.rewrap", false, []string{"rewrap", "rewrap-batch"}},
		{"crypto.mac", false, []string{"mac", "mac-batch"}},
		{"crypto.datakey", false, []string{"datakey"}},
		{"crypto.key-encrypt", false, []string{"key-encrypt", "encrypt-batchnamed"}},
		{"crypto.key-encrypt", true, []string{"key-encrypt"}},
		{"crypto.key-decrypt", false, []string{"key-decrypt"}},
	} {
		var got []string
		req := auditquery.SearchRequest{Query: audit.Query{Action: c.action, Limit: 3}, ExactAction: c.exact}
		for more := true; more; {
			found, err := n.Engine.Audit.SearchAudit(ctx, enginetest.UserCall("user_ann"), &req)
			n.Check(err)
			for _, r := range found.Records {
				got = append(got, r.Action[len("crypto."):]+r.Resource)
			}
			req.After, more = found.Next, len(found.Records) == req.Limit
		}
		if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(c.want))) {
			t.Errorf("%s, exact %t: got %v, want %v", c.action, c.exact, got, c.want)
		}
	}
}

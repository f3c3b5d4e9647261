package inventory

import (
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// Request is a kind of request that an application has made. It is part of the cluster protocol.
type Request struct {
	Tenant      string      `json:"tenant"`
	Application string      `json:"application"`
	Action      rbac.Action `json:"action"`
	Context     string      `json:"context,omitempty"`
	KeyID       string      `json:"key_id,omitempty"`
	Algorithm   algs.Name   `json:"algorithm"`
}

// Observer is an audit log that also remembers the requests that a FIPS policy might reject. The stored state does not
// reveal them: a request can choose its algorithm, and hashing uses no key.
type Observer struct {
	usecase.AuditLog
	Requests Recent[Request]
}

// Append implements usecase.AuditLog.
func (o *Observer) Append(r *audit.Record) (audit.Receipt, error) {
	name, action := algs.Name(r.Algorithm), rbac.Action(r.Action)
	served := r.Result == audit.Success

	// A streamed rewrap encrypts a stream. Only its start record tells it from the rewrap of a message.
	if action == rbac.Rewrap && r.Result == audit.Started {
		action = rbac.EncryptStream
		served = true
	}

	stream := action == rbac.EncryptStream
	mayBeUnapproved := stream || name != algs.AES256GCM && name != ""
	if mayBeUnapproved && served && r.Kind == rbac.KindApplication.String() {
		row, inTable := algs.Lookup(name)
		known := inTable || action == rbac.VerifyPassword // which also accepts other algorithms, such as bcrypt
		unapproved := stream || !row.ApprovedService()
		if known && unapproved {
			o.Requests.Add(Request{r.Tenant, r.Subject, action, r.Context, r.KeyID, name}, r.Time.UnixMilli())
		}
	}
	return o.AuditLog.Append(r)
}

// use returns how the request uses its algorithm.
func (r *Request) use() algs.Use {
	if rbac.ClassOf(r.Action) == keys.Process || r.Action == rbac.VerifyPassword {
		return algs.Process
	}
	return algs.Protect
}

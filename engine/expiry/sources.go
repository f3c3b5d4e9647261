package expiry

import (
	"fmt"
	"slices"
	"time"

	"cryptoserve/engine/record/credential"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/sys/certfile"
	"cryptoserve/engine/usecase"
)

func credentials(held []credential.Held) []candidate {
	list := make([]candidate, 0, len(held))
	for i := range held {
		h := &held[i]
		c := candidate{role: role{h.Kind.Name, h.Holder(), h.Purpose}, from: h.From, until: h.Until, overdue: h.Overdue}
		isKMIP := h.Kind == credential.Certificate
		if isKMIP {
			if parsed, err := certfile.ParseOutline(h.Application.KMIPCertificate.DER); err == nil {
				c.from = parsed.NotBefore.UnixMilli()
			}
		}

		c.describe = func() Item {
			return Item{Kind: Credential, Name: h.Describe(), NextStep: replacementAdvice(h.Kind), ownFinding: isKMIP}
		}
		list = append(list, c)
	}
	return list
}

func replacementAdvice(k *credential.Kind) string {
	permanentByDefault := k == credential.OpaqueToken || k == credential.SecretID || k == credential.ServiceCredential

	switch {
	case permanentByDefault:
		return "Run '" + k.Replace + "' with the same name or label, update the client, and revoke the old credential. " +
			"Set --expires-in, because the new one does not expire by default."
	case k == credential.Certificate:
		return "Run 'cryptoserve kmip renew CLIENT' and install the certificate."
	case k.Replace == "":
		return "Give the client a new credential, and revoke this one."
	default:
		return "Run '" + k.Replace + "', update the client, and revoke the old credential."
	}
}

// storedCertificates returns the certificates of a context, except those of key versions that are out of service.
func storedCertificates(tenant usecase.TenantView, context string) (list []candidate) {
	stored := slices.Collect(tenant.CertificatesIn(context, entity.Span{}))

	// Both maps are indexed by the digest of the public key.
	keyNames := map[string]string{}
	inService := map[string]bool{}
	for v := range tenant.VersionsInContext(context) {
		if k := tenant.NamedKey(v.KeyName); k != nil {
			sum := keys.Sum(v.Public)
			keyNames[sum] = k.Name
			inService[sum] = inService[sum] || inUse(k, v)
		}
	}

	for _, c := range stored {
		key := keyNames[c.KeySum]
		hasKey := key != "" || c.Follows != ""
		if hasKey && !inService[c.KeySum] {
			continue
		}
		parsed, err := certfile.ParseOutline(c.DER)
		if err != nil {
			continue // it was parsed before it was stored
		}

		list = append(list, candidate{
			role: role{string(StoredCertificate), context + "/" + key, c.SubjectSum},
			from: parsed.NotBefore.UnixMilli(), until: parsed.NotAfter.UnixMilli(),
			describe: func() Item { return describeStored(c, certfile.Name(parsed.Subject), key) },
		})
	}
	return list
}

// inUse reports whether a version is in use, or will be when a suspension ends.
func inUse(k *keys.NamedKey, v *keys.Version) bool {
	if k.Disabled || v.Number < k.MinimumVersion {
		return false
	}
	return v.State == keys.Active || v.State == keys.Suspended || v.KeepsSigning()
}

func describeStored(c *keys.Certificate, subject, key string) Item {
	name := fmt.Sprintf("certificate %q (%s)", subject, c.ID)
	if key != "" {
		name += " of key " + key
	}

	return Item{
		Kind: StoredCertificate, Name: name + " in context " + c.Context,
		NextStep: "Store a renewed chain with 'cryptoserve key certificate store KEY FILE', or delete an unused " +
			"certificate with 'cryptoserve key certificate delete OBJECT'.",
	}
}

// Configured is a certificate in a node's settings.
type Configured struct {
	Setting             string // such as audit.sinks[0].ca_file
	Subject             string
	NotBefore, NotAfter time.Time
	// OwnFinding means that another finding reports the expiry, so that the certificate is listed but not counted.
	OwnFinding bool
}

func settings(configured []Configured) (list []candidate) {
	for _, c := range configured {
		describe := func() Item {
			return Item{
				Kind: Setting, Name: fmt.Sprintf("certificate %q in %s", c.Subject, c.Setting), ownFinding: c.OwnFinding,
				NextStep: "Put the renewed certificate in the setting or its file, or remove the certificate if it is unused.",
			}
		}
		list = append(list, candidate{
			role: role{string(Setting), c.Setting, c.Subject},
			from: c.NotBefore.UnixMilli(), until: c.NotAfter.UnixMilli(), describe: describe,
		})
	}
	return list
}

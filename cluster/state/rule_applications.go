package state

import (
	"cmp"
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/credential"
	"cryptoserve/engine/record/entity"
)

var applicationNotFound = rejection(fault.NotFound, "the application does not exist")

func applicationOf(txn *memdb.Txn, tenant, id string) *entity.Application {
	a := first[entity.Application](txn, tableApplications, indexID, id)
	if a == nil || a.Tenant != tenant {
		return nil
	}
	return a
}

func createApplication(txn *memdb.Txn, c command.CreateApplication) command.Outcome {
	if validKey(c.Application.Tenant) {
		if out := checkEnrollment(txn, nil, &c.Application); out.Refused != 0 {
			return out
		}
	}

	return addApplication(txn, c.Application, false)
}

// addApplication adds an application. See command.EnrollKMIPClient for the meaning of unproved.
func addApplication(txn *memdb.Txn, a entity.Application, unproved bool) command.Outcome {
	validEnvironment := a.Environment == "" || validKey(a.Environment)
	switch {
	case !validKey(a.ID) || !validKey(a.Name):
		return rejection(fault.Malformed, "the application has no valid id or name")
	case !validStatus(a.Status):
		return rejection(fault.Malformed, "the application has an unknown status")
	case !validKey(a.Tenant) || first[entity.Tenant](txn, tableTenants, indexID, a.Tenant) == nil:
		return rejection(fault.NotFound, "the tenant does not exist")
	case first[entity.Application](txn, tableApplications, indexID, a.ID) != nil:
		return rejection(fault.Conflict, "an application with this id exists already")
	case a.CreatedBy != "" && (!validKey(a.CreatedBy) || !validEnvironment):
		return rejection(fault.Malformed, "the application has no valid maker or environment")
	case a.CreatedBy != "" &&
		first[entity.Application](txn, tableApplications, indexOwner, a.CreatedBy, a.Tenant, a.Name, a.Environment) != nil:
		return rejection(fault.Conflict, "the user has an application with this name in this environment already")
	case !emptyOr32Bytes(a.PublicKey), !emptyOr32Bytes(a.Certificate):
		return rejection(fault.Malformed, "the application's key or certificate is not valid")
	case !validKMIPCertificate(txn, a.KMIPCertificate, a.Certificate):
		return invalidKMIPClient
	case certificateInUse(txn, a.Certificate, &a, unproved):
		return rejection(fault.Conflict, "another application has this certificate's key")
	}

	if out := checkGrants(txn, a.Tenant, a.Grants); out.Refused != 0 {
		return out
	}
	if out := checkPatternGrants(txn, a.Tenant, a.PatternGrants()); out.Refused != 0 {
		return out
	}
	if out := checkQuota(txn, tableApplications, a.Tenant, a.CreatedBy); out.Refused != 0 {
		return out
	}

	clientKeys := a.ClientKeys
	a.ClientKeys = nil
	a.ClientKeysAdded = 0
	for _, k := range clientKeys {
		if out := appendClientKey(txn, &a, k); out.Refused != 0 {
			return out
		}
	}

	if since5(txn) {
		recordKeyIssuer(&entity.Application{}, &a, cmp.Or(a.CreatedBy, entity.ByAppliance))
	}
	reclaimCertificate(txn, &a, unproved)
	put(txn, tableApplications, &a)
	return accepted
}

func emptyOr32Bytes(b []byte) bool { return len(b) == 0 || len(b) == 32 }

// checkGrants rejects grants with an unknown context, a duplicate context or an invalid budget.
func checkGrants(txn *memdb.Txn, tenant string, grants []entity.Grant) command.Outcome {
	for i, g := range grants {
		if !validKey(g.Context) || first[entity.Context](txn, tableContexts, indexID, tenant, g.Context) == nil {
			return rejection(fault.NotFound, "a granted context does not exist")
		}
		if slices.ContainsFunc(grants[:i], func(b entity.Grant) bool { return b.Context == g.Context }) {
			return rejection(fault.Malformed, "a context is granted twice")
		}
		if g.Budget != nil && g.Budget.Validate() != nil {
			return rejection(fault.Malformed, "the budget of a grant is not valid")
		}
	}
	return accepted
}

func changeApplication(txn *memdb.Txn, c command.ChangeApplication) command.Outcome {
	a := applicationOf(txn, c.Tenant, c.Application)
	if a == nil {
		return applicationNotFound
	}

	patterns := a.PatternGrants()
	patternsChanged := c.PatternsBefore != nil && !c.PatternsBefore.Equal(patterns)
	if !sameGrants(a.Grants, c.Before) || patternsChanged {
		return rejection(fault.Conflict, "the application's grants were changed in between: read them again")
	}
	if c.TeamBefore != nil && *c.TeamBefore != a.Team {
		return rejection(fault.Conflict, "the application's team was changed concurrently; read the application again and retry")
	}
	if c.DescriptionBefore != nil && *c.DescriptionBefore != a.Description {
		return rejection(fault.Conflict, "the application's description was changed concurrently; read the application again and retry")
	}

	if out := checkGrants(txn, c.Tenant, c.Grants); out.Refused != 0 {
		return out
	}
	if c.Patterns != nil {
		patterns = *c.Patterns
		if out := checkPatternGrants(txn, c.Tenant, patterns); out.Refused != 0 {
			return out
		}
	}

	return updateApplication(txn, a, func(n *entity.Application) {
		n.Team = c.Team
		n.Description = c.Description
		n.Grants = c.Grants
		n.SetPatternGrants(patterns)
		n.Editor = cmp.Or(c.Editor, n.Editor)
	})
}

func sameGrants(a, b []entity.Grant) bool {
	return slices.EqualFunc(a, b, func(x, y entity.Grant) bool {
		sameBudget := (x.Budget == nil) == (y.Budget == nil) && (x.Budget == nil || *x.Budget == *y.Budget)
		x.Budget = nil
		y.Budget = nil
		return x == y && sameBudget
	})
}

func setApplicationStatus(txn *memdb.Txn, c command.SetApplicationStatus) command.Outcome {
	a := applicationOf(txn, c.Tenant, c.Application)
	switch {
	case a == nil:
		return applicationNotFound
	case !validStatus(c.Status):
		return rejection(fault.Malformed, "the application's status is unknown")
	}

	return updateApplication(txn, a, func(n *entity.Application) {
		n.Status = c.Status
		n.DisabledByManifest = false
	})
}

func setApplicationKey(txn *memdb.Txn, c command.SetApplicationKey) command.Outcome {
	a := applicationOf(txn, c.Tenant, c.Application)
	switch {
	case a == nil:
		return applicationNotFound
	case !validKey(c.KeyID) || c.KeyID == a.KeyID:
		return rejection(fault.Malformed, "the application's key has no new id")
	case !emptyOr32Bytes(c.PublicKey), !emptyOr32Bytes(c.Certificate):
		return rejection(fault.Malformed, "the application's key or certificate is not valid")
	case len(c.PublicKey) == 0 && len(c.Certificate) == 0:
		return rejection(fault.Malformed, "the application would have neither a key nor a certificate")
	case !validKMIPCertificate(txn, c.KMIPCertificate, c.Certificate), c.Unproved && c.KMIPCertificate == nil:
		return invalidKMIPClient
	case certificateInUse(txn, c.Certificate, a, c.Unproved):
		return rejection(fault.Conflict, "another application has this certificate's key")
	}

	next := *a
	next.KeyID = c.KeyID
	next.PublicKey = c.PublicKey
	next.SealedKey = c.SealedKey
	next.Certificate = c.Certificate
	next.KMIPCertificate = c.KMIPCertificate
	if out := checkEnrollment(txn, a, &next); out.Refused != 0 {
		return out
	}

	recordKeyIssuer(a, &next, c.By)
	if c.NotBefore > 0 && since4(txn) {
		next.NotBefore = c.NotBefore
	}

	becomesCertificateOnly := certificateOnly(txn, &next) && !a.CertificateOnly()
	if becomesCertificateOnly {
		c.KeepClientKeys = false
	}
	if !c.KeepClientKeys {
		next.ClientKeys = nil
	}
	if c.ClientKey != nil {
		if out := appendClientKey(txn, &next, *c.ClientKey); out.Refused != 0 {
			return out
		}
	}

	next.Rekeyed = newStamp(txn)
	if !c.KeepClientKeys {
		next.Contained = outdatePlans(txn)
	}
	reclaimCertificate(txn, &next, c.Unproved)
	put(txn, tableApplications, &next)

	revokeFamilies(txn, a.ID)
	if !c.KeepClientKeys || next.RequiresOwnKey() {
		dropTokens(txn, a)
	}
	if becomesCertificateOnly {
		dropBindings(txn, a)
	}

	return accepted
}

var bypassesCertificate = rejection(fault.Conflict, "the application authenticates only with its client certificate")

// certificateOnly reports whether an application must not get a client key or workload binding, which would bypass its
// certificate. Those that it got before protocol version 5 keep working, so that an upgrade locks no client out.
func certificateOnly(txn *memdb.Txn, a *entity.Application) bool {
	return since5(txn) && a.CertificateOnly()
}

// certificateInUse reports whether a certificate's public key is already registered to an application other than the
// given one. A registration in another tenant counts only if that application proved possession of the private key.
// Certificates are public, so an attacker could otherwise register a victim's certificate first and receive the data
// that the victim encrypts. If the new registration is unproved, every other one counts.
func certificateInUse(txn *memdb.Txn, certificate []byte, a *entity.Application, unproved bool) bool {
	if len(certificate) == 0 {
		return false
	}

	other := first[entity.Application](txn, tableApplications, indexCertificate, string(certificate))
	if other == nil || other.ID == a.ID {
		return false
	}
	return other.Tenant == a.Tenant || other.Proved || unproved || !since3(txn)
}

// reclaimCertificate removes the given application's certificate from any other application. If the cluster has more
// than one tenant, it also sets a.Proved, because the engine then verifies possession of the certificate's private key
// before it proposes the command, unless it marks the command as unproved.
func reclaimCertificate(txn *memdb.Txn, a *entity.Application, unproved bool) {
	a.Proved = !unproved && len(a.Certificate) > 0 && since3(txn) && countKeys(txn, tableTenants, indexID, "") > 1
	if len(a.Certificate) == 0 {
		return
	}

	other := first[entity.Application](txn, tableApplications, indexCertificate, string(a.Certificate))
	if other != nil && other.ID != a.ID {
		replace(txn, tableApplications, other, func(n *entity.Application) {
			n.Certificate = nil
			n.KMIPCertificate = nil
			n.CertificateIssuedBy = ""
		})
	}
}

func revokeApplicationTokens(txn *memdb.Txn, c command.RevokeApplicationTokens) command.Outcome {
	a := applicationOf(txn, c.Tenant, c.Application)
	switch {
	case a == nil:
		return applicationNotFound
	case c.NotBefore <= 0:
		return rejection(fault.Malformed, "the revocation has no valid time")
	}

	revokeCredentials(txn, credential.ForApplication(credentialsIn(txn), a, c.Keys), c.NotBefore)
	if !c.Keys {
		return accepted
	}

	// Even if there was no key to revoke, the stamp keeps a restore from adding one that a lost write registered.
	a = applicationOf(txn, c.Tenant, c.Application)
	return replace(txn, tableApplications, a, func(n *entity.Application) { n.Rekeyed = newStamp(txn) })
}

func deleteApplication(txn *memdb.Txn, c command.DeleteApplication) command.Outcome {
	a := applicationOf(txn, c.Tenant, c.Application)
	if a == nil {
		return applicationNotFound
	}

	rememberLastKeys(txn, a)
	rememberName(txn, a)
	dropApplication(txn, a)
	return accepted
}

func dropApplication(txn *memdb.Txn, a *entity.Application) {
	dropBindings(txn, a)
	dropTokens(txn, a)
	revokeFamilies(txn, a.ID)
	dropAll(txn, tableRevoked, indexOwner, a.ID)
	drop(txn, tableApplications, a)
}

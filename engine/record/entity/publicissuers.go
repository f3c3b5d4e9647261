package entity

import (
	"slices"
	"strings"

	"cryptoserve/engine/fault"
)

// publicIssuer describes an issuer that signs tokens for all its customers, with any audience that they choose.
type publicIssuer struct {
	// owners lists the claims, and the keys in a subject of the form KEY:VALUE:KEY:VALUE, that name a customer or
	// something that belongs to one.
	owners  []string
	example string // a subject that names a customer
}

var publicIssuers = map[string]publicIssuer{
	"https://token.actions.githubusercontent.com": {
		// job_workflow_ref is absent, because any repository can call a public reusable workflow.
		owners: []string{
			"repo", "repository", "repository_id", "repository_owner", "repository_owner_id", "workflow_ref",
			"enterprise", "enterprise_id", "actor", "actor_id",
		},
		example: "repo:OWNER/*",
	},
	"https://gitlab.com": {
		owners: []string{
			"project_path", "project_id", "namespace_path", "namespace_id", "job_project_path", "job_project_id",
			"job_namespace_path", "job_namespace_id", "user_id", "user_login", "user_email",
		},
		example: "project_path:GROUP/*",
	},
	"https://app.terraform.io": {
		owners: []string{
			"organization", "terraform_organization_id", "terraform_organization_name", "terraform_project_id",
			"terraform_workspace_id", "terraform_full_workspace",
		},
		example: "organization:NAME:*",
	},
	"https://agent.buildkite.com": {
		owners:  []string{"organization", "organization_slug", "organization_id", "pipeline_id", "cluster_id"},
		example: "organization:NAME:*",
	},
	"https://oidc.vercel.com": {owners: []string{"owner", "owner_id", "project_id"}, example: "owner:TEAM:*"},
}

func (i publicIssuer) subjectNamesOwner(subject string) bool {
	parts := strings.Split(strings.TrimSuffix(subject, "*"), ":")
	if len(parts) == 1 { // a plain ID, or a path below one
		return true
	}

	for n := 0; n+1 < len(parts); n += 2 {
		if slices.Contains(i.owners, parts[n]) && parts[n+1] != "" {
			return true
		}
	}
	return false
}

func lookUpPublicIssuer(issuer string) (publicIssuer, bool) {
	known, isPublic := publicIssuers[strings.TrimSuffix(strings.ToLower(issuer), "/")]
	return known, isPublic
}

// IsPublicIssuer reports whether an issuer is known to sign tokens for anyone who registers.
func IsPublicIssuer(issuer string) bool {
	_, isPublic := lookUpPublicIssuer(issuer)
	return isPublic
}

// CheckBindingOwner rejects a subject and claims that any customer of a public issuer could satisfy. The issuer is given
// by its iss claim.
func CheckBindingOwner(issuer, subject string, claims []ClaimCondition) error {
	known, isPublic := lookUpPublicIssuer(issuer)
	namesOwner := func(c ClaimCondition) bool {
		claim := strings.TrimPrefix(c.Pointer, "/")
		inSubject := claim == "sub" && known.subjectNamesOwner(c.Value)
		return inSubject || slices.Contains(known.owners, claim)
	}
	if !isPublic || known.subjectNamesOwner(subject) || slices.ContainsFunc(claims, namesOwner) {
		return nil
	}

	return fault.BadField("subject", "would match the tokens of any account at "+issuer+"; name your organization, as in "+
		known.example+", or require a claim that identifies it")
}

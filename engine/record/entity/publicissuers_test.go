package entity_test

import (
	"testing"

	"cryptoserve/engine/record/entity"
)

func TestBindingsAtPublicIssuersNameAnOwner(t *testing.T) {
	const github, gitlab = "https://token.actions.githubusercontent.com", "https://gitlab.com"
	for _, tc := range []struct {
		issuer, subject, claim string
		accepted               bool
	}{
		{github, "repo:*", "", false},
		{github, "repo:*", "/ref", false},
		{github, "environment:production", "", false},
		{github, "job_workflow_ref:acme/*", "", false},
		{gitlab, "project_path:*", "/ref_protected", false},
		{"https://app.terraform.io", "organization:*", "", false},
		{github, "repo:*", "/repository_owner_id", true},
		{github, "repo:acme/*", "", true},
		{github, "environment:production:repository_owner:acme", "", true},
		{github + "/acme", "repo:*", "", true},
		{gitlab, "project_path:acme/shop:*", "", true},
		{"https://gitlab.example.org", "project_path:*", "", true},
	} {
		var claims []entity.ClaimCondition
		if tc.claim != "" {
			claims = []entity.ClaimCondition{{Pointer: tc.claim, Value: "1"}}
		}

		if err := entity.CheckBindingOwner(tc.issuer, tc.subject, claims); (err == nil) != tc.accepted {
			t.Errorf("%+v: %v", tc, err)
		}
	}
}

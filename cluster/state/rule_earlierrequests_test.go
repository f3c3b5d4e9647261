package state

import (
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/entity"
)

func TestEarlierRequestsOfANewApproverAreDropped(t *testing.T) {
	added, other := statetest.UserID("ten-a", 1), statetest.UserID("ten-a", 2)
	for by, kept := range map[string]bool{added: false, other: true} {
		db := worldAtProtocol(t, 6)
		invitation, join := statetest.NewJoinInvitation(7, 100, 200).Invitation, statetest.NewJoin(8, 100, 200).Join
		invitation.CreatedBy, join.InvitedBy = by, by
		edit(db, func(txn *memdb.Txn) {
			put(txn, tableJoinCodes, &invitation)
			put(txn, tableJoins, &join)
			put(txn, tableBackupRuns, &entity.BackupRun{ID: "run-9", At: 100, Restore: true, AskedBy: by})
			put(txn, tableMasterKeys, &entity.MasterKey{
				Generation: 9, RetireBy: by, RetireAskedAt: 100, ResealRequests: []entity.ResealRequest{{By: by, At: 100}},
			})
			replace(txn, tableCluster, clusterRecord(txn), func(n *entity.Cluster) {
				n.Consents = []entity.Consent{{Request: "request", By: by, At: 100}}
				n.BackupReview = &entity.BackupReview{Requests: []entity.DismissalRequest{{ID: "b", By: by, At: 100}}}
			})
			dropEarlierRequests(txn, []string{added})
		})
		txn := db.Txn(false)
		for kind, counts := range map[string]bool{
			"invitation": first[entity.JoinInvitation](txn, tableJoinCodes, indexID, invitation.ID) != nil,
			"join":       first[entity.Join](txn, tableJoins, indexID, join.ID).InvitedBy != "",
			"restore":    first[entity.BackupRun](txn, tableBackupRuns, indexID, "run-9").RejectedBy == "",
			"retirement": masterKeyOf(txn, 9).RetireBy != "",
			"reseal":     len(masterKeyOf(txn, 9).ResealRequests) > 0,
			"consent":    len(clusterRecord(txn).Consents) > 0,
			"dismissal":  len(clusterRecord(txn).BackupReview.Requests) > 0,
		} {
			if counts != kept {
				t.Errorf("the %s of %s counts: %t, want %t", kind, by, counts, kept)
			}
		}
	}
}

// Ann may have issued the credential through the account that she created for Carol.
func TestEarlierCredentialsOfANewApproverCountForTheAccountsCreator(t *testing.T) {
	ann, carol := statetest.UserID("ten-a", 1), statetest.UserID("ten-a", 2)
	for added, onlyCreator := range map[string]bool{carol: false, "another": true} {
		db := worldAtProtocol(t, 6)
		service := &entity.User{
			ID: "user-service", Tenant: "ten-a", Name: "deploy", Service: true,
			Controls: []entity.Control{{User: carol}, {User: ann, Made: true}},
		}
		edit(db, func(txn *memdb.Txn) {
			put(txn, tableUsers, service)
			distrustEarlierCredentials(txn, []string{added})
		})
		got := first[entity.User](db.Txn(false), tableUsers, indexID, service.ID).Controls
		if got[1].Made != onlyCreator {
			t.Errorf("after adding %s, the controls are %v", added, got)
		}
	}
}

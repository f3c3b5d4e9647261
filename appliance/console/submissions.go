package console

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/entity"
)

// A submission is claimed before its handler runs and settled afterward, so that a repeat runs nothing. See DESIGN.md.

const (
	submissionsPath = "/api/v1/session/submissions"
	// submissionCacheSize is the number of submissions that a process remembers.
	submissionCacheSize = 10_000
	// A repeat checks repeatChecks times, at repeatInterval, whether the first submission has finished.
	repeatChecks   = 20
	repeatInterval = 250 * time.Millisecond
	// abandonGrace is how long a submission continues after the browser has left, as it does on a double click.
	abandonGrace = 10 * time.Second
	// settleTimeout limits the wait for the record of an outcome. The operation may have stopped this node.
	settleTimeout = 5 * time.Second
)

// recoveryActions are needed while the cluster cannot commit, or need no commit. Their forms run even if the cluster
// cannot record the submission.
var recoveryActions = []rbac.Action{
	rbac.RemoveMember, rbac.TransferLeadership, rbac.SealNode, rbac.UpgradeNode, rbac.RestartNode, rbac.ShutdownCluster,
	rbac.SwitchOver, rbac.ConfirmClock, rbac.RequestNodeCertificate, rbac.InstallNodeCertificate, rbac.UndoNodeCertificate,
	rbac.CreateBackup, rbac.RehearseBackup,
}

// formID returns the ID of a form that is about to be rendered. A redisplayed form keeps its ID, unless that would
// prevent another attempt.
func (v *request) formID() string {
	id := formValues{v.r.PostForm}.state().id
	if v.ownsForm(id) && v.result != entity.SubmissionUnknown {
		return id
	}
	return v.sessionTag() + rand.Text()
}

func (v *request) sessionTag() string { return digest(v.sessionHash()) }

// ownsForm reports whether a form was rendered for this session, which alone remembers its submissions.
func (v *request) ownsForm(id string) bool { return strings.HasPrefix(id, v.sessionTag()) }

// submissionID identifies a form together with its input. The form's ID is random and is stored nowhere, so the result
// reveals nothing about a typed secret.
func (v *request) submissionID(formID string) string {
	input := maps.Clone(v.r.PostForm)
	input.Del(stateField)

	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q", formID, v.r.URL.RequestURI(), input.Encode()))
	return hex.EncodeToString(sum[:len(entity.Submission{}.ID)])
}

// operation returns the operation that the request's path names, or nil.
func (v *request) operation() *operation { return operationsByName[v.pathValue("act")] }

// submittedOnce wraps a handler so that it runs once for each submission of a form that has a formState.
func submittedOnce(h handler) handler {
	return func(v *request) (*page, error) {
		formID := formValues{v.r.PostForm}.state().id
		a := v.operation()
		switch {
		case v.r.Method != http.MethodPost || formID == "", a != nil && a.onlyReads():
			return h(v)
		case !v.ownsForm(formID):
			return v.repeatPage(otherSessionAlert), nil
		}

		defer v.outlastBrowser()()
		id := v.submissionID(formID)
		earlier, err := v.awaitClaim(id)
		if err != nil {
			return nil, err
		}
		if earlier != "" {
			return confirmingWithdrawal(repeated(earlier))(v)
		}

		ctx := v.ctx // without the preconditions that the handler adds
		defer func() { v.settle(ctx, id, cmp.Or(v.result, v.failureState())) }()
		return h(v)
	}
}

// outlastBrowser delays the cancellation of the request's API calls by abandonGrace. The result ends them.
func (v *request) outlastBrowser() (end func()) {
	browser := v.ctx
	ctx, cancel := context.WithCancel(context.WithoutCancel(browser))
	stop := context.AfterFunc(browser, func() { time.AfterFunc(abandonGrace, cancel) })
	v.ctx = ctx

	return func() {
		stop()
		cancel()
		v.ctx = browser
	}
}

// awaitClaim is like claim, but waits briefly for a first submission that is still running.
func (v *request) awaitClaim(id string) (entity.SubmissionState, error) {
	for checks := 1; ; checks++ {
		earlier, err := v.claim(id)
		if err != nil || earlier != entity.SubmissionStarted || checks == repeatChecks {
			return earlier, err
		}

		select {
		case <-time.After(repeatInterval):
		case <-v.r.Context().Done():
			return earlier, nil
		}
	}
}

// claim starts a submission. If it is a repeat, claim returns the state of the first one instead.
func (v *request) claim(id string) (entity.SubmissionState, error) {
	if earlier, first := v.console.submissions.SetIfAbsent(id, entity.SubmissionStarted); !first {
		return earlier, nil
	}

	earlier, err := v.record(v.ctx, id, entity.SubmissionStarted)
	if a := v.operation(); err != nil && a != nil && slices.Contains(recoveryActions, a.permission) {
		v.console.log.Debug("failed to record the start of a form", "path", v.r.URL.Path, "error", err)
		return "", nil
	}

	if earlier != "" || err != nil {
		v.console.submissions.Invalidate(id)
	}
	return earlier, err
}

// settle records the outcome of a claimed submission. If the cluster cannot, other nodes report it as unknown.
func (v *request) settle(ctx context.Context, id string, state entity.SubmissionState) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), settleTimeout)
	defer cancel()
	if _, err := v.record(ctx, id, state); err != nil {
		v.console.log.Debug("failed to record the outcome of a form", "path", v.r.URL.Path, "error", err)
	}

	if state == entity.SubmissionReleased {
		v.console.submissions.Invalidate(id)
	} else {
		v.console.submissions.Set(id, state)
	}
}

func (v *request) record(ctx context.Context, id string, state entity.SubmissionState) (entity.SubmissionState, error) {
	if !v.can(rbac.RecordSubmission) {
		return "", nil
	}

	response, err := v.api.RecordSubmission(ctx, wire.RecordSubmissionRequest{ID: id, State: string(state)})
	return entity.SubmissionState(response.Earlier), err
}

// failureState returns the state of a submission that did not succeed.
func (v *request) failureState() entity.SubmissionState {
	if v.mayHaveWritten.Load() {
		return entity.SubmissionUnknown
	}
	return entity.SubmissionReleased
}

const notShownAgain = "One-time secrets are not shown again. If you did not save one, revoke or replace it."

// repeatAlerts describe a repeat by the state of the first submission.
var repeatAlerts = map[entity.SubmissionState]*alert{
	entity.SubmissionDone: {
		Level: "good", Lines: []string{"This was already done when you first submitted the form. It was not repeated."},
		Next: notShownAgain,
	},
	entity.SubmissionRequested: {
		Level: "notice", Lines: []string{"This was already requested when you first submitted the form. No second request was created."},
		Next: "The first request may still await approval.",
	},
	entity.SubmissionAccepted: {
		Level: "notice", Lines: []string{"This form was already submitted and processed. It was not repeated."},
	},
	entity.SubmissionStarted: {
		Level: "warn", Lines: []string{"This form was already submitted, and its outcome is unknown. It was not repeated."},
		Next: "It may still be running. Reload this page, or check the result before you open the form again.",
	},
	entity.SubmissionUnknown: {
		Level: "warn", Lines: []string{"This form was already submitted, and its outcome is unknown. It was not repeated."},
		Next: "It failed, but may have taken effect. Check the result before you open the form again.",
	},
}

var otherSessionAlert = &alert{
	Level: "warn", Lines: []string{"This form is from an earlier session. No changes were made now."},
	Next: "If you submitted it before, check the result before you open the form again.",
}

// repeated returns the handler of a repeat.
func repeated(earlier entity.SubmissionState) handler {
	return func(v *request) (*page, error) {
		if a := v.operation(); a != nil {
			v.permission = a.permission
		}
		return v.repeatPage(cmp.Or(repeatAlerts[earlier], repeatAlerts[entity.SubmissionUnknown])), nil
	}
}

func (v *request) repeatPage(why *alert) *page {
	back := basePath + "/"
	if a := v.operation(); a != nil {
		back = a.backURL(v, v.pathValue("target"))
	}

	buttons := []link{{Text: "Continue", URL: back, Primary: true}, {Text: "Open the form again", URL: v.r.URL.RequestURI()}}
	return &page{Title: "Form not submitted again", Alert: why, Sections: []section{{Buttons: buttons}}}
}

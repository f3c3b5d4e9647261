package server_test

import (
	"database/sql/driver"
	"errors"
	"net/http"
	"testing"
	"time"

	"cryptoserve/api/sdk/sqlcolumn"
	"cryptoserve/api/wire"
)

// rotateAndSettle rotates the key of user-pii, and lets the replaced version's message keys expire.
func (f *fixture) rotateAndSettle() {
	f.tb.Helper()
	f.mustRun(rotatePII)
	f.Clock.Advance(76 * time.Second)
}

func TestContextReportsReplacedMessageKeys(t *testing.T) {
	t.Parallel()
	const (
		path    = "/api/v1/contexts/new"
		rotate  = "POST " + path + "/rotate {}"
		change  = "PUT " + path + ` {"revision":0,`
		version = "POST /api/v1/key-versions/<.key_id>/"
		pause   = "" // ten seconds
	)

	for name, tt := range map[string]struct {
		steps []string
		want  int
	}{
		"not replaced":   {nil, 0},
		"rotated":        {[]string{rotate, pause}, 105},
		"rotated twice":  {[]string{rotate, pause, rotate}, 115},
		"suspended":      {[]string{version + "suspend" + withReason, pause, rotate, pause}, 105},
		"compromised":    {[]string{version + "compromise" + withReason, rotate, pause}, 105},
		"new algorithm":  {[]string{change + `"client_key_seconds":100,"algorithm":"AES-128-GCM"}`, pause}, 105},
		"lowered before": {[]string{change + `"client_key_seconds":1}`, pause, rotate}, 105},
		"disabled after": {[]string{rotate, change + `"client_key_seconds":0}`, pause}, 105},
		"only disabled":  {[]string{change + `"client_key_seconds":0}`}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.mustRun(`POST /api/v1/contexts {"name":"new","client_key_seconds":100}`)
			for _, step := range tt.steps {
				if step == pause {
					f.Clock.Advance(10 * time.Second)
				} else {
					f.mustRun(step)
				}
			}

			for _, want := range []int{tt.want, 0} {
				got := decodeResponse[wire.ContextDetail](t, f.run("GET "+path), http.StatusOK)
				if *got.MessageKeysExpireIn != want {
					t.Errorf("got %d seconds, want %d", *got.MessageKeysExpireIn, want)
				}
				f.Clock.Advance(time.Duration(want) * time.Second)
			}
		})
	}
}

func TestColumnToolsFailWhileMessageKeysLast(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.mustRun("PUT " + piiPath + ` {"revision":0,"client_key_seconds":300}`)
	column := f.column(f.openSDK(), sqlcolumn.Config{})
	db := f.openTable(&memoryTable{values: []driver.Value{f.rowValue(column, "a")}})
	f.mustRun(rotatePII)

	_, rewrapErr := column.Rewrap(t.Context(), db, sqlcolumn.RewrapOptions{})
	_, countErr := column.CountVersions(t.Context(), db, sqlcolumn.RewrapOptions{})
	if !errors.Is(rewrapErr, sqlcolumn.ErrMessageKeysValid) || !errors.Is(countErr, sqlcolumn.ErrMessageKeysValid) {
		t.Errorf("got %v and %v, want ErrMessageKeysValid", rewrapErr, countErr)
	}

	f.Clock.Advance(316 * time.Second)
	if got, err := column.Rewrap(t.Context(), db, sqlcolumn.RewrapOptions{}); got.Rewrapped != 1 || err != nil {
		t.Errorf("after the expiry: got %+v, %v", got, err)
	}
}

package conn_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"cryptoserve/api/server/internal/conn"
	"cryptoserve/api/server/spool"
	"cryptoserve/engine/access/quota"
)

// TestHalfDuplexReadAhead checks that a briefly stalled write starts read-ahead only for a half-duplex client.
func TestHalfDuplexReadAhead(t *testing.T) {
	t.Parallel()
	store, err := spool.New(t.TempDir(), 0)
	if err != nil {
		t.Fatal(err)
	}

	for _, halfDuplex := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			body := conn.ReadAhead{
				Source: strings.NewReader("body"), Store: store, Pool: quota.NewPool(quota.Spool()),
				HalfDuplex: halfDuplex, OnProgress: func() {},
			}
			defer body.Stop(func() {})

			done := body.WatchWrite()
			time.Sleep(50 * time.Millisecond)
			synctest.Wait()
			done()

			if body.EOF() != halfDuplex {
				t.Errorf("half duplex is %v, but read-ahead is %v", halfDuplex, body.EOF())
			}
		})
	}
}

package bench

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"cryptoserve/api/client"
	"cryptoserve/api/sdk"
)

// sdkCallers is the number of goroutines that share one sdk.App.
const sdkCallers = 256

// sdkLoad returns a load that encrypts goalSize bytes through the Go SDK, with coalescing. As in production, the client
// knows several nodes. They are two names of the same server.
func sdkLoad(b *testing.B, s *server) *load {
	url := "https://" + s.address
	servers := url + "," + strings.Replace(url, "127.0.0.1", "localhost", 1)
	app, err := sdk.Open(b.Context(), sdk.Config{Coalesce: true, Client: client.Config{
		Server: servers, Roots: s.tls.RootCAs, Token: client.StaticToken(s.token),
	}})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(app.Client().CloseIdleConnections)
	ctx, message := b.Context(), plaintext(goalSize)
	return &load{cpu: withOwnCPU(s), work: func() error {
		ciphertext, err := app.Encrypt(ctx, benchContext, message)
		if err == nil && len(ciphertext) < goalSize+bareExpands {
			return fmt.Errorf("a ciphertext of %d bytes is too short", len(ciphertext))
		}
		return err
	}}
}

// withOwnCPU returns a function that adds the CPU time of this process, which is the client, to that of a server.
func withOwnCPU(s *server) func() (time.Duration, error) {
	return func() (time.Duration, error) {
		var own syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &own); err != nil {
			return 0, err
		}
		served, err := s.cpu()
		return served + time.Duration(own.Utime.Nano()+own.Stime.Nano()), err
	}
}

// coalescing compares the rate of coalesced Encrypt calls with the bare server's request rate. The bare server is
// measured with the minimal load generator, over both --connections and sdkCallers connections. The higher of its two
// rates is the baseline. CPU times include the client.
func (s *bench) coalescing(b *testing.B) {
	few := &row{name: "bare", load: encryptLoad(b, s.bare, goalSize)}
	few.load.cpu = withOwnCPU(s.bare)
	many := &row{name: fmt.Sprintf("bare-%d", sdkCallers), load: few.load, connections: sdkCallers}
	coalesced := &row{name: "coalesced", load: sdkLoad(b, s.daemons[defaultAuditMode]), connections: sdkCallers}
	s.take(b, s.rounds, s.slice, few, many, coalesced)
	bare := few
	if median(rates(many.slices)) > median(rates(few.slices)) {
		bare = many
	}
	for _, r := range []*row{few, many, coalesced} {
		show(b, r.name, compared(r, bare, "bare"))
	}
}

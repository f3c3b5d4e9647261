package peers

import (
	"context"
	"sync"
	"testing"

	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/service/backups"
	"cryptoserve/engine/sys/stall"
)

func TestHungShareHidesNoOtherDirectory(t *testing.T) {
	t.Parallel()
	hung := t.TempDir()
	var entered sync.WaitGroup
	for range stall.MaxCalls {
		entered.Add(1)
		go func() {
			_ = stall.For(hung).Do(context.Background(), func() error {
				entered.Done()
				<-t.Context().Done()
				return nil
			})
		}()
	}
	entered.Wait()
	targets := []backups.BackupTarget{
		{Name: "hung", Storage: backupfile.DirectoryAt(hung)}, {Name: "local", Storage: backupfile.DirectoryAt(t.TempDir())},
	}
	for range 10 { // on a busy host, even the local directory may time out
		if list := listBackups(t.Context(), targets); list[0].Problem != "" && list[1].Problem == "" {
			return
		}
	}
	t.Error("want a problem for the hung directory only")
}

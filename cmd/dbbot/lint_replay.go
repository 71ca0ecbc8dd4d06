package main

import (
	"context"
	"log/slog"

	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
	"github.com/dbbot/dbbot/ops/pg/scratchserver"
)

// replayFolder tries the new files on a temporary server, which is gone when it returns.
func replayFolder(ctx context.Context, folder rehearse.Folder) rehearse.Replay {
	rehearser := rehearse.New(slog.New(slog.DiscardHandler))
	rehearser.Machine = scratchserver.NewMachine(true)
	defer func() { _ = rehearser.Machine.Close() }() // the next start removes what stays
	defer rehearser.Close()

	return rehearser.Replay(ctx, folder)
}

package main

import (
	"context"
	"errors"
	"io"
	"os"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
)

// Ctrl-C ends the program while it waits for the name of a live database.
func TestTerminalConfirmationStopsWaitingWhenCancelled(t *testing.T) {
	read, write, err := os.Pipe() // nobody ever writes to this pipe
	if err != nil {
		t.Fatal(err)
	}
	stdin := os.Stdin
	os.Stdin = read
	t.Cleanup(func() { os.Stdin = stdin; _ = write.Close() })
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	process := &terminal.Process{Stderr: io.Discard}
	if err := process.Confirm(ctx, "orders", "", "orders is closed."); !errors.Is(err, context.Canceled) {
		t.Errorf("Confirm = %v, want context.Canceled", err)
	}
}

package main

import (
	"context"
	"fmt"
	"runtime"

	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/cmd/dbbot/version"
)

type versionCommand struct{}

func (versionCommand) Run(_ context.Context, p *terminal.Process) error {
	_, err := fmt.Fprintln(p.Stdout, "dbbot", version.String(), runtime.Version(), runtime.GOOS+"/"+runtime.GOARCH)
	return err
}

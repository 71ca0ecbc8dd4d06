package main

import (
	"context"
	"fmt"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
)

type exampleCommand struct{}

func (exampleCommand) Run(_ context.Context, p *terminal.Process) error {
	_, err := fmt.Fprint(p.Stdout, config.Example)
	return err
}

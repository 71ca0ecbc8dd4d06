package main

import (
	"fmt"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
)

type exampleCommand struct{}

func (exampleCommand) Run(p *terminal.Process) error {
	_, err := fmt.Fprint(p.Stdout, config.Example)
	return err
}

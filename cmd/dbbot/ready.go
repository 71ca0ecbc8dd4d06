package main

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/app"
	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
)

type fetchReadinessCommand struct{ terminal.ConfigFlag }

func (fetchReadinessCommand) Help() string {
	return "This reads /readyz at http.listen. Exit codes: 0 ready, 1 not ready, 2 no response."
}

// maxReadyBytes limits how much of the answer is printed.
const maxReadyBytes = 4 << 10

func (f fetchReadinessCommand) Run(_ context.Context, p *terminal.Process) error {
	cfg, err := config.Load(f.Config, p.Env, config.Need{})
	if err != nil {
		return err
	}
	host, port, err := net.SplitHostPort(cfg.HTTP.Listen)
	if err != nil {
		return err
	}
	ip := net.ParseIP(host)
	listensOnAllAddresses := host == "" || ip != nil && ip.IsUnspecified()
	if listensOnAllAddresses {
		host = "localhost"
	}
	client := &http.Client{Timeout: app.ResponseTimeout}
	response, err := client.Get("http://" + net.JoinHostPort(host, port) + "/readyz")
	if err != nil {
		return terminal.NewUsageError("No dbbot responds at "+cfg.HTTP.Listen+".",
			"Start it with `dbbot serve`, or correct http.listen.")
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxReadyBytes))
	if err != nil {
		return err
	}
	_, err = io.WriteString(p.Stdout, strings.TrimSpace(string(body))+"\n")
	return terminal.ExitFailureUnless(err, response.StatusCode == http.StatusOK)
}

package main

import (
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/ops"
)

// healthCheckInterval is the time between two checks of a database, and of the connections to Slack.
const healthCheckInterval = 15 * time.Second

// databaseTimeout is the time after which a database without an answer counts as down.
func databaseTimeout(cfg config.Config) time.Duration {
	return max(3*time.Second, cfg.MinServerTimeout)
}

type fetchReadinessCommand struct{ configFlag }

func (fetchReadinessCommand) Help() string {
	return "This reads /readyz at http.listen. Exit codes: 0 ready, 1 not ready, 2 no response."
}

// maxReadyBytes limits how much of the answer is printed.
const maxReadyBytes = 4 << 10

func (f fetchReadinessCommand) Run(p *process) error {
	cfg, err := config.Load(f.Config, p.env, config.Need{})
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
	client := &http.Client{Timeout: responseTimeout}
	response, err := client.Get("http://" + net.JoinHostPort(host, port) + "/readyz")
	if err != nil {
		return &ops.Error{Message: "No dbbot responds at " + cfg.HTTP.Listen + ".", Hint: "Start it with `dbbot serve`, or correct http.listen.", Cause: exitUnknown}
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxReadyBytes))
	if err != nil {
		return err
	}
	_, err = io.WriteString(p.stdout, strings.TrimSpace(string(body))+"\n")
	return exitFailureUnless(err, response.StatusCode == http.StatusOK)
}

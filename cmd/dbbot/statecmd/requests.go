package statecmd

import (
	"context"
	"fmt"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/state"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

type RequestsCommand struct {
	terminal.ConfigFlag
	Which    string `arg:"" optional:"" enum:"open,all" default:"open" help:"open: only requests that can still run. all: every request."`
	Database string `placeholder:"NAME" help:"Only requests for this database."`
	By       string `placeholder:"USER" help:"Only requests by this person, given as a Slack user id."`
	Limit    int    `default:"50" help:"The maximum number of requests, up to 200. The newest come first."`
	JSON     bool   `name:"json" help:"Print one JSON object per line, for scripts."`
}

func (RequestsCommand) Help() string {
	return "This needs no Slack tokens. Times in JSON are RFC 3339, in UTC. Exit codes: 0 OK, 1 failed, 2 wrong usage."
}

// requestJSONLine is the JSON of a request for scripts. Fields may be added, but never renamed or removed.
type requestJSONLine struct {
	ID          approval.RequestID `json:"id"`
	State       approval.State     `json:"state"`
	Command     string             `json:"command"`
	Words       string             `json:"words"`
	Risk        ops.Risk           `json:"risk"`
	Database    string             `json:"database"`
	Environment string             `json:"environment"`
	Requester   string             `json:"requester"`
	Reason      string             `json:"reason,omitempty"`
	Agreed      []string           `json:"agreed,omitempty"`
	Needed      int                `json:"needed"`
	Digest      string             `json:"digest"`
	Asked       time.Time          `json:"asked"`
	Expires     time.Time          `json:"expires,omitzero"`
	Started     time.Time          `json:"started,omitzero"`
	Ended       time.Time          `json:"ended,omitzero"`
	Why         string             `json:"why,omitempty"`
	WaitsFor    approval.RequestID `json:"waits_for,omitempty"`
	GlassBroken bool               `json:"glass_broken,omitempty"`
}

func (rc RequestsCommand) Run(ctx context.Context, p *terminal.Process) error {
	cfg, err := config.Load(rc.Config, p.Env, config.Need{})
	if err != nil {
		return err
	}
	store, err := state.OpenIfEnabled(ctx, cfg)
	if err != nil {
		return err
	}
	defer store.Close()
	filter := approval.Filter{Limit: rc.Limit}
	if rc.Which == "open" {
		filter.States = approval.OpenStates()
	}
	if rc.By != "" {
		filter.Requester = ops.PersonID{Team: cfg.Slack.Team, User: rc.By}
	}
	if rc.Database != "" {
		filter.Databases = []string{rc.Database}
	}
	found, err := store.ListRequests(ctx, filter)
	if err != nil {
		return err
	}
	if !rc.JSON {
		_, err := fmt.Fprintln(p.Stdout, requests.RequestsForTerminal(rc.Which, found).FormatText())
		return err
	}
	return terminal.WriteJSONLines(p, found, newRequestJSONLine)
}

func newRequestJSONLine(r approval.Request) requestJSONLine {
	line := requestJSONLine{
		ID: r.ID, State: r.State, Risk: r.Risk, Digest: r.Digest, WaitsFor: r.WaitsFor, GlassBroken: r.BrokeGlass,
		Command:  r.Command,
		Words:    command.FormatCall(ops.ParseCommandCall(r.EncodedCall)),
		Database: r.Target.Database, Environment: r.Target.Environment,
		Requester: r.Requester.User, Reason: r.Reason, Needed: r.RequiredApprovals.Count, Why: r.StateReason,
		Asked: r.RequestedAt.UTC(), Expires: r.ExpiresAt.UTC(), Started: r.StartedAt.UTC(), Ended: r.EndedAt.UTC(),
	}
	for _, vote := range r.Votes {
		if vote.Approves {
			line.Agreed = append(line.Agreed, vote.By.User)
		}
	}
	return line
}
